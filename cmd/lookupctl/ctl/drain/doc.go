// Package drain determines when a drained nsqd is safe to stop, by polling its /stats endpoint for
// the number of undelivered messages.
//
// The package starts no goroutines. Ask blocks until it has a response or its context is canceled.
package drain
