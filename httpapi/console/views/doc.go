// Package views builds the data of the console's views from a state of the registry, its history
// and a sampler.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// Searching, filtering and paging happen here, so the size of a response does not depend on the
// size of the registry. A client that may read only some topics gets only those topics, the nsqds
// that hold them and the history records that name them.
//
// The package starts no goroutines and does not read the clock.
package views
