// Package eventually lets tests wait for a condition instead of sleeping, which is slow on a fast
// machine and flaky on a slow one. The True function polls the condition and reports its last error
// on a timeout. To test that something does not happen, wait for the event that should happen in
// its place.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package eventually
