// Package faults tests how network partitions, pauses and kills affect a cluster and its nsqds. It
// runs the real programs with default flags in network namespaces. ../README.md explains how to run
// the tests.
package faults
