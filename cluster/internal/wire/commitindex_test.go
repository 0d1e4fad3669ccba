package wire

import (
	"testing"

	"github.com/hashicorp/raft"
)

// uncappedRequests returns requests of a leader that has committed entry 300, each with the greatest
// commit index that its receiver may use.
func uncappedRequests() map[uint64]*raft.AppendEntriesRequest {
	request := func(entries ...*raft.Log) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{
			RPCHeader:         headerOf("me"),
			Term:              3,
			PrevLogEntry:      4,
			PrevLogTerm:       1,
			Entries:           entries,
			LeaderCommitIndex: 300,
		}
	}
	return map[uint64]*raft.AppendEntriesRequest{
		4:   request(),
		5:   request(&raft.Log{Index: 5, Term: 1}),
		300: request(&raft.Log{Index: 301, Term: 3}),
	}
}

func TestSenderCapsCommitIndex(t *testing.T) {
	got := make(chan uint64, 1)
	sender, to := scripted(t, func(rpc raft.RPC) {
		got <- rpc.Command.(*raft.AppendEntriesRequest).LeaderCommitIndex
		success(true, true)(rpc)
	})
	for want, request := range uncappedRequests() {
		if err := sender.AppendEntries("a", to, request, new(raft.AppendEntriesResponse)); err != nil {
			t.Fatal(err)
		}
		if sent := <-got; sent != want {
			t.Errorf("sent commit index %d, want %d", sent, want)
		}
	}
}

// Leaders up to release 0.3.0 send their commit index uncapped, as the library's transport does.
func TestReceiverCapsCommitIndex(t *testing.T) {
	receiver, sender, _ := snapshotReceiver(t)
	for want, request := range uncappedRequests() {
		done := make(chan error)
		go func() {
			done <- sender.AppendEntries("a", receiver.LocalAddr(), request, new(raft.AppendEntriesResponse))
		}()
		rpc := nextRequest(t, receiver)
		if got := rpc.Command.(*raft.AppendEntriesRequest).LeaderCommitIndex; got != want {
			t.Errorf("Raft received commit index %d, want %d", got, want)
		}
		success(true, true)(rpc)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}
