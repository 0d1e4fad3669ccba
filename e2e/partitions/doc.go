// Package partitions tests that nsqds stay listed, and that replicas catch up, when a replica is cut
// off from the others by a partition or a pause. Most tests run the real programs with default flags
// in network namespaces. ../README.md explains how to run them.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package partitions
