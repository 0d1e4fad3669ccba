// Package bench runs nsqlookupd and raftlookupd in turn on one machine, under a load that behaves
// like nsqds and their consumers, and prints one table that compares them.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The benchmark treats both programs as black boxes. It gives no pass or fail verdict.
// Microbenchmarks live in the packages that they measure.
//
// Each subject (a named measurement) starts the servers that it needs, measures them, and stops
// them. Main returns only after all of its goroutines and processes have exited.
package bench
