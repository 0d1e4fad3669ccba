// Package diagnosis tests that every replica reports a fault anywhere in its cluster, and that the
// advice in the finding fixes it. Each test injects a fault into real programs on a real network
// (see the fleet package), compares what the replicas report, runs the advised command, and waits
// for the finding to clear.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package diagnosis
