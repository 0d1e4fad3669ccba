package wire

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// A contact has the time at which the message was sent. An answer counts only if it proves that the other replica was
// in the term of the message.
func TestWhichAnswersAreContacts(t *testing.T) {
	const term = 7
	type call func(w *Transport, to raft.ServerAddress) error
	appendTo := func(w *Transport, to raft.ServerAddress) error {
		return w.AppendOnce("a", to, &raft.AppendEntriesRequest{RPCHeader: headerOf("me"), Term: term},
			new(raft.AppendEntriesResponse))
	}
	vote := func(w *Transport, to raft.ServerAddress) error {
		return w.RequestVote("a", to, &raft.RequestVoteRequest{RPCHeader: headerOf("me"), Term: term},
			new(raft.RequestVoteResponse))
	}
	preVote := func(w *Transport, to raft.ServerAddress) error {
		return w.RequestPreVote("a", to, &raft.RequestPreVoteRequest{RPCHeader: headerOf("me"), Term: term},
			new(raft.RequestPreVoteResponse))
	}
	install := func(w *Transport, to raft.ServerAddress) error {
		return w.installOnce("a", to, &raft.InstallSnapshotRequest{RPCHeader: headerOf("me"), Term: term, Size: 1},
			new(raft.InstallSnapshotResponse), bytes.NewReader([]byte("x")))
	}
	for name, c := range map[string]struct {
		call   call
		answer any
		want   bool
	}{
		"entries":                      {appendTo, &raft.AppendEntriesResponse{Term: term, Success: true}, true},
		"entries it does not take":     {appendTo, &raft.AppendEntriesResponse{Term: term}, true},
		"entries, of a newer term":     {appendTo, &raft.AppendEntriesResponse{Term: term + 1}, false},
		"vote":                         {vote, &raft.RequestVoteResponse{Term: term, Granted: true}, true},
		"vote for another":             {vote, &raft.RequestVoteResponse{Term: term}, false},
		"vote of a newer term":         {vote, &raft.RequestVoteResponse{Term: term + 1}, false},
		"no vote yet":                  {preVote, &raft.RequestPreVoteResponse{Term: term, Granted: true}, false},
		"snapshot":                     {install, &raft.InstallSnapshotResponse{Term: term, Success: true}, true},
		"snapshot, answered by a term": {install, &raft.InstallSnapshotResponse{Term: term + 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var came time.Time
			w, to := scripted(t, func(rpc raft.RPC) {
				if rpc.Reader != nil {
					_, _ = rpc.Reader.Read(make([]byte, 1))
				}
				came = time.Now()
				rpc.Respond(c.answer, nil)
			})
			before := time.Now()
			if err := c.call(w, to); err != nil {
				t.Fatal(err)
			}
			for of := range uint64(term + 2) {
				at := w.Contacts.In(of, []string{"a"})[0]
				if want := c.want && of == term; at.IsZero() == want || want && (at.Before(before) || at.After(came)) {
					t.Errorf("term %d: the contact was %s after the call, which came after %s",
						of, at.Sub(before), came.Sub(before))
				}
			}
		})
	}
}

// A follower acknowledges the entries that it has accepted and that are committed.
func TestWhatIsAcknowledged(t *testing.T) {
	entries := []*raft.Log{{Index: 8}, {Index: 9}}
	for name, c := range map[string]struct {
		req     raft.AppendEntriesRequest
		success bool
		want    uint64
	}{
		"entries": {raft.AppendEntriesRequest{
			PrevLogEntry:      7,
			Entries:           entries,
			LeaderCommitIndex: 20,
		}, true, 9},
		"what comes before": {raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 20}, true, 7},
		"not committed": {raft.AppendEntriesRequest{
			PrevLogEntry:      7,
			Entries:           entries,
			LeaderCommitIndex: 8,
		}, true, 8},
		"a heartbeat": {raft.AppendEntriesRequest{}, true, 0},
		"entries that it refuses": {raft.AppendEntriesRequest{
			PrevLogEntry:      7,
			Entries:           entries,
			LeaderCommitIndex: 20,
		}, false, 0},
		"what it has not come upon": {raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 20}, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w, to := scripted(t, success(c.success, true))
			c.req.RPCHeader, c.req.Term = headerOf("me"), 3
			if err := w.AppendOnce("a", to, &c.req, new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}
			if got := w.Holder.Book.Get("a").Acked; got != c.want {
				t.Errorf("acknowledged up to %d, want %d", got, c.want)
			}
		})
	}
}

// An answered call closes the channel of nextAnswer. A failed one does not.
func TestAnsweredCallIsRecorded(t *testing.T) {
	w, to := scripted(t, success(true, true))
	beat := &raft.AppendEntriesRequest{RPCHeader: headerOf("me"), Term: 3}
	alive := w.Holder.Book.NextAnswer("a")
	_ = w.Call("a", func() error { return ErrCut })
	select {
	case <-alive:
		t.Error("a call that failed")
	default:
	}
	if err := w.AppendEntries("a", to, beat, new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
	select {
	case <-alive:
	default:
		t.Error("no sign of life after an answer")
	}
}

// A connection is busy from its creation, and from each request, until an answer arrives.
func TestConnectionIsBusyUntilItsAnswer(t *testing.T) {
	s := &Stream{}
	near, far := net.Pipe()
	defer func() { _ = far.Close() }()
	conn := s.track(near, "another")
	defer func() { _ = conn.Close() }()
	s.dropIdle("another")
	if conn.SetDeadline(time.Time{}) != nil {
		t.Error("it was closed before its first request")
	}
	go func() {
		b := make([]byte, 1)
		for range 2 {
			_, _ = far.Read(b)
		}
		_, _ = far.Write(b)
	}()
	for i, step := range []struct {
		do   func([]byte) (int, error)
		busy bool
	}{{conn.Write, true}, {conn.Write, true}, {conn.Read, false}} {
		if _, err := step.do(make([]byte, 1)); err != nil || conn.busy.Load() != step.busy {
			t.Errorf("step %d: busy %v, error %v", i, conn.busy.Load(), err)
		}
	}
}

// Any answer of the replica ends the pause before the next attempt, also an answer that came during the failed attempt.
func TestAnswerEndsThePauseOfAHeldCall(t *testing.T) {
	node := leadingRaft(t)
	for name, during := range map[string]bool{"during the attempt": true, "while it waits": false} {
		eventually.True(t, eventually.Soon, name, func() error { // the wait may be over before a busy machine notices
			w, to := scripted(t, success(true, true))
			w.Holder.Log = slog.New(slog.DiscardHandler)
			w.HoldFor(node)
			stop := make(chan struct{})
			defer close(stop)
			var attempts []time.Time
			w.Fault = func(string, bool) error {
				attempts = append(attempts, time.Now())
				if len(attempts) > 1 {
					return nil
				}
				if during {
					w.Holder.Book.Heard("node")
				} else {
					go signs(w.Holder.Book, stop)
				}
				return greetingAnswer{Reason: "not now"}.err() // it would wait for holdRefused
			}
			req := &raft.AppendEntriesRequest{
				RPCHeader:    headerOf(leadingID),
				Term:         node.CurrentTerm(),
				PrevLogEntry: 7,
				PrevLogTerm:  1,
			}
			if err := w.AppendEntries(leadingID, to, req, new(raft.AppendEntriesResponse)); err != nil {
				return err
			}
			waited := attempts[1].Sub(attempts[0])
			if waited < holdSpacing {
				t.Errorf("%s: the next attempt came after %s already", name, waited)
			}
			if waited >= holdRefused {
				return fmt.Errorf("the next attempt came after %s", waited)
			}
			return nil
		})
	}
}

// A follower that cannot write its log still answers heartbeats. These answers must not end the pause before the
// entries are sent again.
func TestAnswerDoesNotEndThePauseAfterARejection(t *testing.T) {
	node := leadingRaft(t)
	w, to := scripted(t, success(false, false), success(true, true))
	w.Holder.Log = slog.New(slog.DiscardHandler)
	w.HoldFor(node)
	var attempts []time.Time
	w.Fault = func(string, bool) error {
		attempts = append(attempts, time.Now())
		return nil
	}
	req := &raft.AppendEntriesRequest{
		RPCHeader:    headerOf(leadingID),
		Term:         node.CurrentTerm(),
		PrevLogEntry: 7,
		PrevLogTerm:  1,
	}
	if err := w.AppendEntries(leadingID, to, req, new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
	if waited := attempts[1].Sub(attempts[0]); waited < holdMin {
		t.Errorf("sent again after %s", waited)
	}
}

// signs records answers of the replica until stop is closed.
func signs(b *peers.Table, stop <-chan struct{}) {
	t := time.NewTicker(time.Millisecond)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			b.Heard("node")
		case <-stop:
			return
		}
	}
}

func TestContactsForgetReplacedReplicas(t *testing.T) {
	var c Contacts
	now := time.Now()
	c.answered("old", 1, now)
	c.answered("new", 1, now.Add(2*time.Hour))
	if got := c.In(1, []string{"old", "new"}); !got[0].IsZero() || got[1].IsZero() {
		t.Errorf("contacts %v", got)
	}
}
