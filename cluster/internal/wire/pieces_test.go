package wire

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// Large entries are split into several requests. Each is valid by itself: it names the entry before it, and its commit
// index is no greater than its last entry.
func TestLargeEntriesGoInPieces(t *testing.T) {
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
	var answer raft.AppendEntriesResponse
	if err := w.AppendEntries("a", to, &req, &answer); err != nil || !answer.Success {
		t.Fatalf("success %v, error %v", answer.Success, err)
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
			t.Errorf("request %d tells %d as committed, want %d", i, r.LeaderCommitIndex, want)
		}
	}
	if want := []int{2, 2, 2, 1, 1, 1}; len(sizes) != len(want) || prev.Index != 13 {
		t.Errorf("requests of %v entries, want %v", sizes, want)
	}
	if len(req.Entries) != len(entries) || req.PrevLogEntry != 4 {
		t.Error("the library's request was changed")
	}
}

// After a piece that the follower refuses, nothing more is sent.
func TestRefusedPieceIsTheLast(t *testing.T) {
	w, to := scripted(t, success(false, true))
	entries := []*raft.Log{{Index: 2, Data: make([]byte, pieceBytes)}, {Index: 3, Data: make([]byte, pieceBytes)}}
	var answer raft.AppendEntriesResponse
	err := w.AppendEntries("a", to, &raft.AppendEntriesRequest{
		RPCHeader:    headerOf("me"),
		Term:         9,
		PrevLogEntry: 1,
		Entries:      entries,
	}, &answer)
	if err != nil || answer.Success {
		t.Errorf("success %v, error %v", answer.Success, err)
	}
}

// Holds returns true while a request needs more than one piece.
func TestPiecesAreHeld(t *testing.T) {
	var held []bool
	var w *Transport
	w, to := scripted(t, func(rpc raft.RPC) {
		held = append(held, w.Holder.Holds("a"))
		success(true, true)(rpc)
	})
	send := func(entries ...*raft.Log) {
		t.Helper()
		var answer raft.AppendEntriesResponse
		if err := w.AppendEntries("a", to, &raft.AppendEntriesRequest{
			RPCHeader:    headerOf("me"),
			Term:         9,
			PrevLogEntry: 1,
			Entries:      entries,
		}, &answer); err != nil {
			t.Fatal(err)
		}
	}
	large := func(index uint64) *raft.Log { return &raft.Log{Index: index, Data: make([]byte, pieceBytes)} }
	send(large(2))
	send(large(3), large(4))
	if want := []bool{false, true, true}; !slices.Equal(held, want) || w.Holder.Holds("a") {
		t.Errorf("held: %v, want %v, and afterwards: %v", held, want, w.Holder.Holds("a"))
	}
}

// A leader reads the entries of a request one by one. When a compaction removes some of them meanwhile, the log returns
// an anchor without content, which must not be sent.
func TestAnchorIsNotSent(t *testing.T) {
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
}
