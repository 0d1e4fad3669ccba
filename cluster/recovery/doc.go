// Package recovery turns the data path of a stopped replica into a new cluster, after the old one has lost its
// quorum for good.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package recovery
