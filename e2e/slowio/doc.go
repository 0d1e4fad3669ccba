// Package slowio tests replicas whose disks or links are slow, or whose links drop large packets. The
// tests check that the cluster makes progress, not how fast, so they do not depend on the machine's
// speed.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package slowio
