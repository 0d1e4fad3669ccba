// Package apply connects Raft to the registry. FSM applies the committed entries, and Dispatcher passes their
// effects to the other components of the replica. Both run on Raft's apply goroutine, and must not block.
package apply
