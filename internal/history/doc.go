// Package history keeps the newest changes of the registry for people: what was created and deleted, which nsqds came
// and went, and at whose request. Nothing else depends on it.
//
// A Log is filled from the entries of the Raft log, so it is the same on every replica. It keeps
// the newest Kept records of each kind. So a storm of one kind, such as thousands of nsqds that
// reconnect, does not displace the answer to "who deleted this topic". All records take up to 4 MiB
// of memory with names of usual length, and 28 MiB at most.
//
// The package starts no goroutine and reads no clock.
package history
