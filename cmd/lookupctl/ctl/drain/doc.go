// Package drain finds out when an nsqd that gets no new messages may be stopped. It asks the nsqd itself, at /stats,
// how many messages it still has.
//
// The package starts no goroutine. Ask blocks for as long as its context allows.
package drain
