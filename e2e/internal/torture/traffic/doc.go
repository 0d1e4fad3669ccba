// Package traffic provides the clients of a torture run: HTTP writers and readers, /watch streams,
// simulated nsqds, real nsqds whose messages are counted, and pollers of each replica's status.
//
// The package records everything and leaves the verdict to the check package. Start launches the
// clients' goroutines, and Stop or Abandon waits for them to exit.
package traffic
