// Package httpapi serves nsqlookupd's HTTP API, and the routes that raftlookupd adds for health
// checks, cluster administration and change streams.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// A Server translates requests into calls on a Replica, and the results into responses. The Replica
// is responsible for consistency: this package knows nothing about Raft or the journal, and keeps no
// copy of the registry. Routes lists every route with the permission that it requires.
//
// New starts no goroutines. Serve accepts on the caller's goroutine and starts one goroutine per
// connection. Close returns once all of them have exited.
//
// The package guarantees the following:
//
//   - On nsqlookupd's routes, the status, headers and body match those of nsqlookupd v1.3.0, with the
//     exceptions listed in e2e/DIFFERENCES.md.
//   - /lookup, /topics, /channels and /nodes write the registry's cached JSON without copying it.
//   - Each connection uses a bounded amount of memory, and a client that sends or reads too slowly is
//     disconnected. See Config.
//   - A panic in a handler fails only that request.
package httpapi
