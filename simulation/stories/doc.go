// Package stories tests what a cluster promises its users. Each file in testdata is a story about replicas and
// nsqds, with one step per line. Each story runs on its own simulated cluster of r1, r2 and r3, and sees the
// daemons only through their ports and data paths. See ../README.md for how to write one.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package stories
