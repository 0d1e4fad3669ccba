package wire

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// OpenSnapshot opens only the snapshot with this index and term.
func TestOpenSnapshot(t *testing.T) {
	store := raft.NewInmemSnapshotStore()
	sink, err := store.Create(1, 7, 3, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		index, term uint64
		want        bool
	}{{7, 3, true}, {7, 4, false}, {8, 3, false}} {
		data, err := OpenSnapshot(store, c.index, c.term)
		closeSnapshot(data)
		if (err == nil) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// A held call that keeps failing is logged once a minute.
func TestHeldCallIsLoggedOnceAMinute(t *testing.T) {
	var lines bytes.Buffer
	h := newHolder()
	h.Log = slog.New(slog.NewTextHandler(&lines, nil))
	w := heldCall{h: &h, id: "a", start: time.Now()}
	for range 5 {
		w.failed(ErrCut)
	}
	if n := bytes.Count(lines.Bytes(), []byte("replication to it waits")); n != 1 ||
		!bytes.Contains(lines.Bytes(), []byte("attempts=2")) {
		t.Errorf("%d lines: %s", n, lines.String())
	}
	w.told = w.told.Add(-holdTell)
	w.failed(ErrCut)
	w.over()
	if all := bytes.Split(bytes.TrimSpace(lines.Bytes()), []byte("\n")); len(all) != 3 ||
		!slices.ContainsFunc(all, func(l []byte) bool {
			return bytes.Contains(l, []byte("can be reached again"))
		}) {
		t.Errorf("%d lines: %s", len(all), lines.String())
	}
}

// Raft would take over any term in an answer, and no election could succeed after the last one.
func TestAnswersWithTheLastTerm(t *testing.T) {
	const last = math.MaxUint64
	client, to := scripted(t, func(rpc raft.RPC) {
		switch rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			rpc.Respond(&raft.AppendEntriesResponse{Term: last}, nil)
		case *raft.RequestVoteRequest:
			rpc.Respond(&raft.RequestVoteResponse{Term: last}, nil)
		default:
			rpc.Respond(&raft.RequestPreVoteResponse{Term: last}, nil)
		}
	})
	client.HoldFor(leadingRaft(t))
	for name, err := range map[string]error{
		"entries": client.AppendOnce("f", to, &raft.AppendEntriesRequest{RPCHeader: headerOf("a"), Term: 2},
			new(raft.AppendEntriesResponse)),
		"vote": client.RequestVote("f", to, &raft.RequestVoteRequest{RPCHeader: headerOf("a"), Term: 2},
			new(raft.RequestVoteResponse)),
		"pre-vote": client.RequestPreVote("f", to, &raft.RequestPreVoteRequest{RPCHeader: headerOf("a"), Term: 2},
			new(raft.RequestPreVoteResponse)),
	} {
		if err == nil || !strings.Contains(err.Error(), "too far ahead") {
			t.Errorf("%s: error %v", name, err)
		}
	}
}

// The library would read an answer of any length into memory. Each request allows a new answer.
func TestEndlessAnswer(t *testing.T) {
	near, far := net.Pipe()
	c := new(Stream).track(near, "f")
	defer func() { _, _ = c.Close(), far.Close() }()
	go func() {
		request := make([]byte, 1)
		for _, length := range []int{maxReply, maxReply, maxReply + 1} {
			_, _ = far.Read(request)
			_, _ = far.Write(make([]byte, length))
		}
	}()
	for range 2 {
		if _, err := c.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, make([]byte, maxReply)); err != nil {
			t.Fatal(err)
		}
	}
	_, _ = c.Write([]byte{0})
	if _, err := io.ReadFull(c, make([]byte, maxReply+1)); !errors.Is(err, errAnswer) {
		t.Errorf("error %v", err)
	}
}
