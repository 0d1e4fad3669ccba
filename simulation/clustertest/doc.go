// Package clustertest tests replication, membership, storage and the life cycle of the daemon through
// what clients and operators can observe: the TCP protocol, the HTTP API, logs, exit errors and files.
// It contains only tests.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package clustertest
