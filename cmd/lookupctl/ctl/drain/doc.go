// Package drain determines when a drained nsqd is safe to stop, by polling its /stats endpoint for
// the number of undelivered messages.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The package starts no goroutines. Ask blocks until it has a response or its context is canceled.
package drain
