package raftnet

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// A request from the first entry reaches Raft without the entries that the snapshot covers, because the
// library would reject those that it has compacted.
func TestReceiverSkipsCompactedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		receiver, sender, _ := snapshotReceiver(t)
		receiver.snapshots = raft.NewInmemSnapshotStore()
		sink, err := receiver.snapshots.Create(raft.SnapshotVersionMax, 3, 1, raft.Configuration{}, 1, sender)
		if err != nil || sink.Close() != nil {
			t.Fatal(errors.Join(errors.New("create a snapshot"), err))
		}
		for sent, want := range map[uint64]struct{ prev, entries, commit uint64 }{2: {}, 3: {}, 5: {3, 2, 5}} {
			request := &raft.AppendEntriesRequest{Term: 1, LeaderCommitIndex: sent}
			for i := range sent {
				request.Entries = append(request.Entries, &raft.Log{Index: i + 1, Term: 1})
			}
			done := make(chan error)
			go func() {
				done <- sender.AppendEntries("a", receiver.LocalAddr(), request, new(raft.AppendEntriesResponse))
			}()
			rpc := nextRequest(t, receiver)
			got := rpc.Command.(*raft.AppendEntriesRequest)
			if got.PrevLogEntry != want.prev || uint64(len(got.Entries)) != want.entries ||
				got.LeaderCommitIndex != want.commit {
				t.Errorf("of %d entries, Raft received %+v, want %+v", sent, got, want)
			}
			success(true, true)(rpc)
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
	})
}
