package raftnet

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A response counts as a contact only if it proves that the replica was in the request's term. The
// contact's time is when the request was sent.
func TestWhichResponsesAreContacts(t *testing.T) {
	const term = 7
	type call func(w *testTransport, to raft.ServerAddress) error
	appendTo := func(w *testTransport, to raft.ServerAddress) error {
		return w.AppendOnce("a", to, &raft.AppendEntriesRequest{RPCHeader: headerOf("me"), Term: term},
			new(raft.AppendEntriesResponse))
	}
	vote := func(w *testTransport, to raft.ServerAddress) error {
		return w.RequestVote("a", to, &raft.RequestVoteRequest{RPCHeader: headerOf("me"), Term: term},
			new(raft.RequestVoteResponse))
	}
	preVote := func(w *testTransport, to raft.ServerAddress) error {
		return w.RequestPreVote("a", to, &raft.RequestPreVoteRequest{RPCHeader: headerOf("me"), Term: term},
			new(raft.RequestPreVoteResponse))
	}
	install := func(w *testTransport, to raft.ServerAddress) error {
		return w.installOnce("a", to, &raft.InstallSnapshotRequest{RPCHeader: headerOf("me"), Term: term, Size: 1},
			new(raft.InstallSnapshotResponse), bytes.NewReader([]byte("x")))
	}
	for name, c := range map[string]struct {
		call     call
		response any
		want     bool
	}{
		"entries":               {appendTo, &raft.AppendEntriesResponse{Term: term, Success: true}, true},
		"entries, rejected":     {appendTo, &raft.AppendEntriesResponse{Term: term}, true},
		"entries, newer term":   {appendTo, &raft.AppendEntriesResponse{Term: term + 1}, false},
		"vote":                  {vote, &raft.RequestVoteResponse{Term: term, Granted: true}, true},
		"vote for another":      {vote, &raft.RequestVoteResponse{Term: term}, false},
		"vote, newer term":      {vote, &raft.RequestVoteResponse{Term: term + 1}, false},
		"vote of an older term": {vote, &raft.RequestVoteResponse{Term: term - 1, Granted: true}, false},
		"pre-vote":              {preVote, &raft.RequestPreVoteResponse{Term: term, Granted: true}, false},
		"snapshot":              {install, &raft.InstallSnapshotResponse{Term: term, Success: true}, true},
		"snapshot, newer term":  {install, &raft.InstallSnapshotResponse{Term: term + 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var arrived time.Time
				w, to := scripted(t, func(rpc raft.RPC) {
					if rpc.Reader != nil {
						_, _ = rpc.Reader.Read(make([]byte, 1))
					}
					arrived = time.Now()
					rpc.Respond(c.response, nil)
				})
				before := time.Now()
				if err := c.call(w, to); err != nil {
					t.Fatal(err)
				}
				for of := range uint64(term + 2) {
					at := w.LastContacts(of, []string{"a"})[0]
					if want := c.want && of == term; at.IsZero() == want ||
						want && (at.Before(before) || at.After(arrived)) {
						t.Errorf("term %d: the contact was %s after the call, which came after %s",
							of, at.Sub(before), arrived.Sub(before))
					}
				}
			})
		})
	}
}

func TestMajorityContact(t *testing.T) {
	now := time.Now()
	at := func(seconds ...int) (all []time.Time) {
		for _, s := range seconds {
			if s < 0 {
				all = append(all, time.Time{})
				continue
			}
			all = append(all, now.Add(-time.Duration(s)*time.Second))
		}
		return all
	}
	for _, c := range []struct {
		voter  bool
		others []time.Time
		want   time.Time
	}{
		{true, nil, now},
		{false, nil, time.Time{}},
		{true, at(3), now.Add(-3 * time.Second)}, // Two voters need both.
		{true, at(-1), time.Time{}},
		{true, at(5, 3), now.Add(-3 * time.Second)}, // Three need the more recent of the others.
		{true, at(-1, 3), now.Add(-3 * time.Second)},
		{true, at(-1, -1), time.Time{}},
		{true, at(9, 1, 5), now.Add(-5 * time.Second)},    // Four need the second most recent.
		{true, at(9, 1, 5, 7), now.Add(-5 * time.Second)}, // So do five.
		{false, at(9, 1, 5), now.Add(-5 * time.Second)},   // This replica is not a voter.
	} {
		if got := MajorityContact(now, c.voter, c.others); !got.Equal(c.want) {
			t.Errorf("%+v: %s ago", c, now.Sub(got))
		}
	}
}

func TestContactsCountInOneTerm(t *testing.T) {
	var c contacts
	now := time.Now()
	c.recordResponse("a", 2, now)
	c.recordResponse("a", 2, now.Add(-1)) // This response was delayed.
	c.recordResponse("a", 1, now.Add(1))
	c.recordResponse("b", 1, now)
	if got := c.lastInTerm(2, []string{"a", "b", "c"}); !got[0].Equal(now) || !got[1].IsZero() || !got[2].IsZero() {
		t.Errorf("%v", got)
	}
	c.recordResponse("a", 3, now.Add(-1))
	if got := c.lastInTerm(3, []string{"a"}); !got[0].Equal(now.Add(-1)) {
		t.Errorf("%v", got)
	}
}

func TestContactsForgetReplacedReplicas(t *testing.T) {
	var c contacts
	now := time.Now()
	c.recordResponse("old", 1, now)
	c.recordResponse("new", 1, now.Add(2*time.Hour))
	if got := c.lastInTerm(1, []string{"old", "new"}); !got[0].IsZero() || got[1].IsZero() {
		t.Errorf("contacts %v", got)
	}
}
