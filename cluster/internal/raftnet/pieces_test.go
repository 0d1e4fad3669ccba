package raftnet

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// Each piece is a valid request by itself: it names the preceding entry, and its commit index does
// not exceed its last entry.
func TestLargeRequestsAreSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var entries []*raft.Log
		for i := range uint64(7) {
			entries = append(entries, &raft.Log{Index: i + 5, Term: i, Data: make([]byte, 400<<10)})
		}
		entries = append(entries, &raft.Log{Index: 12, Term: 7, Data: make([]byte, 2*pieceBytes)},
			&raft.Log{Index: 13, Term: 8})
		var got []raft.AppendEntriesRequest
		take := func(rpc raft.RPC) {
			got = append(got, *rpc.Command.(*raft.AppendEntriesRequest))
			success(true, true)(rpc)
		}
		w, to := scripted(t, take)
		req := raft.AppendEntriesRequest{
			RPCHeader:         headerOf("me"),
			Term:              9,
			PrevLogEntry:      4,
			PrevLogTerm:       3,
			Entries:           entries,
			LeaderCommitIndex: 20,
		}
		var response raft.AppendEntriesResponse
		if err := w.AppendEntries("a", to, &req, &response); err != nil || !response.Success {
			t.Fatalf("success %v, error %v", response.Success, err)
		}
		var sizes []int
		prev := storage.Entry{Index: 4, Term: 3}
		for i, r := range got {
			sizes = append(sizes, len(r.Entries))
			if r.PrevLogEntry != prev.Index || r.PrevLogTerm != prev.Term || r.Entries[0].Index != prev.Index+1 {
				t.Errorf("request %d: entries from %d on follow %d of term %d, want %+v",
					i, r.Entries[0].Index, r.PrevLogEntry, r.PrevLogTerm, prev)
			}
			last := r.Entries[len(r.Entries)-1]
			prev = storage.Entry{Index: last.Index, Term: last.Term}
			if want := last.Index; r.LeaderCommitIndex != want {
				t.Errorf("request %d has commit index %d, want %d", i, r.LeaderCommitIndex, want)
			}
		}
		if want := []int{2, 2, 2, 1, 1, 1}; len(sizes) != len(want) || prev.Index != 13 {
			t.Errorf("requests of %v entries, want %v", sizes, want)
		}
		if len(req.Entries) != len(entries) || req.PrevLogEntry != 4 {
			t.Error("the library's request was changed")
		}
	})
}

func TestRejectedPieceIsTheLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, to := scripted(t, success(false, true))
		entries := []*raft.Log{{Index: 2, Data: make([]byte, pieceBytes)}, {Index: 3, Data: make([]byte, pieceBytes)}}
		var response raft.AppendEntriesResponse
		err := w.AppendEntries("a", to, &raft.AppendEntriesRequest{
			RPCHeader:    headerOf("me"),
			Term:         9,
			PrevLogEntry: 1,
			Entries:      entries,
		}, &response)
		if err != nil || response.Success {
			t.Errorf("success %v, error %v", response.Success, err)
		}
	})
}

func TestSplitRequestCountsAsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var busy []bool
		var w *testTransport
		w, to := scripted(t, func(rpc raft.RPC) {
			busy = append(busy, w.Busy("a"))
			success(true, true)(rpc)
		})
		send := func(entries ...*raft.Log) {
			t.Helper()
			var response raft.AppendEntriesResponse
			if err := w.AppendEntries("a", to, &raft.AppendEntriesRequest{
				RPCHeader:    headerOf("me"),
				Term:         9,
				PrevLogEntry: 1,
				Entries:      entries,
			}, &response); err != nil {
				t.Fatal(err)
			}
		}
		large := func(index uint64) *raft.Log { return &raft.Log{Index: index, Data: make([]byte, pieceBytes)} }
		send(large(2))
		send(large(3), large(4))
		if want := []bool{false, true, true}; !slices.Equal(busy, want) || w.Busy("a") {
			t.Errorf("busy: %v, want %v, and afterwards: %v", busy, want, w.Busy("a"))
		}
	})
}

// A leader reads the entries for a request one by one. If a compaction removes some of them
// meanwhile, the log returns an empty anchor in place of the last, which must not be sent.
func TestAnchorIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		below := raft.NewInmemStore()
		if err := below.StoreLogs([]*raft.Log{{Index: 5, Term: 2}, {Index: 6, Term: 2}, {Index: 7, Term: 2},
			{Index: 8, Term: 2}}); err != nil {
			t.Fatal(err)
		}
		log := &storage.AnchoredLog{
			LogStore: below,
			Newest:   func() storage.Entry { return storage.Entry{Index: 6, Term: 2} },
		}
		var before, last, next raft.Log
		read := func(index uint64, into *raft.Log) {
			t.Helper()
			if err := log.GetLog(index, into); err != nil {
				t.Fatal(err)
			}
		}
		read(5, &before)
		if err := log.DeleteRange(5, 6); err != nil {
			t.Fatal(err)
		}
		read(6, &last)
		read(7, &next)
		sent := 0
		w, to := scripted(t, func(rpc raft.RPC) {
			sent++
			success(true, true)(rpc)
		})
		req := raft.AppendEntriesRequest{
			RPCHeader:    headerOf("me"),
			Term:         9,
			PrevLogEntry: 5,
			PrevLogTerm:  2,
			Entries:      []*raft.Log{&last, &next},
		}
		if err := w.AppendEntries("a", to, &req, new(raft.AppendEntriesResponse)); err == nil || sent > 0 {
			t.Errorf("error %v, sent %d times", err, sent)
		}
	})
}

// uncappedRequests returns requests from a leader that has committed entry 300. Each is keyed by
// the highest commit index that its receiver may use.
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
	synctest.Test(t, func(t *testing.T) {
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
	})
}

// Leaders up to release 0.3.0 send their commit index uncapped, as the library's transport does.
func TestReceiverCapsCommitIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
	})
}
