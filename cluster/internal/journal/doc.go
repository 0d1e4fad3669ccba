// Package journal delivers the changes of this replica's clients to the Raft log, in order and
// exactly once.
//
// A change passes through these stages:
//
//	Session or HTTP request   receives the change from a client
//	Journal                   numbers the change and keeps it until it is applied
//	Sender                    builds batches and hands them to a Proposer (local Raft or the leader)
//	Journal.Observe           removes the changes that the registry has applied, and notifies owners
//
// A batch is sent immediately if it is full or if a client or a read is waiting for it. Any other
// batch is sent a few milliseconds after the previous one, or up to 200 ms after a large one, so a mass
// registration produces few entries. If the outcome of a batch is unknown, the Sender resends the batch,
// and the registry skips the numbers that it has already applied.
//
// The journal is only a queue. The local package decides when the commands of nsqds go into it, and
// when they are acknowledged. A queued change is sent however long an outage lasts, so a caller whose
// change could do harm by then must withdraw it, or give it a deadline (withdraw.go).
//
// The package does not depend on Raft, other replicas or the NSQ protocol. It starts no
// long-running goroutines; the caller runs Sender.Send and Sender.Collect.
package journal
