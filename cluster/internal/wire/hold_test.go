package wire

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestWhatIsAHeartbeat(t *testing.T) {
	entry := []*raft.Log{{Index: 1}}
	for _, c := range []struct {
		req  raft.AppendEntriesRequest
		want bool
	}{
		{raft.AppendEntriesRequest{Term: 3}, true},
		{raft.AppendEntriesRequest{Term: 3, LeaderCommitIndex: 1}, false},
		{raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 1, PrevLogTerm: 1}, false},
		{raft.AppendEntriesRequest{Term: 3, Entries: entry}, false},
	} {
		if got := isHeartbeat(&c.req); got != c.want {
			t.Errorf("%+v: %v", c.req, got)
		}
	}
}

func TestHoldFor(t *testing.T) {
	for _, c := range []struct {
		err      error
		min, max time.Duration
	}{
		{ErrCut, holdMin, HoldMax},
		{errRejected, holdMin, HoldMax},
		{fmt.Errorf("greet: %w", greetingAnswer{Reason: "of another cluster"}.err()), holdRefused, holdRefused},
		{fmt.Errorf("greet: %w", greetingAnswer{Reason: "an older copy", History: true}.err()),
			holdRefused, holdRefused},
	} {
		if got := holdFor(c.err); got < c.min || got > c.max {
			t.Errorf("%v: %s", c.err, got)
		}
	}
}

func TestWhatIsRejected(t *testing.T) {
	req := &raft.AppendEntriesRequest{Term: 3}
	for _, c := range []struct {
		resp raft.AppendEntriesResponse
		want bool
	}{
		{raft.AppendEntriesResponse{Term: 3, Success: true}, false},
		{raft.AppendEntriesResponse{Term: 3}, true},
		{raft.AppendEntriesResponse{Term: 3, NoRetryBackoff: true}, false}, // it lacks what comes before
		{raft.AppendEntriesResponse{Term: 4}, false},                       // another leads
	} {
		if got := rejected(req, &c.resp); got != c.want {
			t.Errorf("%+v: %v", c.resp, got)
		}
	}
}

// A request may be sent only to a server, and only by the leader of its term.
func TestStillValid(t *testing.T) {
	node, h := leadingRaft(t), newHolder()
	term := node.CurrentTerm()
	check := func(when string, id raft.ServerID, term uint64, want bool) {
		t.Helper()
		if got := h.stillValid(id, term); got != want {
			t.Errorf("%s: %v", when, got)
		}
	}
	check("Raft does not run", leadingID, term, false)
	h.Server.Store(node)
	check("the leader", leadingID, term, true)
	check("another term", leadingID, term-1, false)
	check("no server", "other", term, false)
	if err := node.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	check("not the leader", leadingID, term, false)
}
