// Package measure defines the Prometheus metrics for a replica's Raft, storage and cluster state.
//
// Measures wraps the log store, the FSM and the proposer to time writes, commits and snapshots. All other
// metrics are read from the sources in the Replica struct at each scrape. The package only observes: it
// changes neither the cluster nor the registry, and starts no goroutines.
package measure
