package raftnet

import (
	"errors"
	"fmt"
	"math"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/testkit/raftleader"
)

// The leader records, as a follower's acknowledged index, the last entry that the follower has
// accepted and that is also committed.
func TestAcknowledgedIndexIsRecorded(t *testing.T) {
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
		"preceding entries": {raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 20}, true, 7},
		"not committed": {raft.AppendEntriesRequest{
			PrevLogEntry:      7,
			Entries:           entries,
			LeaderCommitIndex: 8,
		}, true, 8},
		"a heartbeat": {raft.AppendEntriesRequest{}, true, 0},
		"rejected entries": {raft.AppendEntriesRequest{
			PrevLogEntry:      7,
			Entries:           entries,
			LeaderCommitIndex: 20,
		}, false, 0},
		"missing preceding entries": {raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 20}, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, to := scripted(t, success(c.success, true))
				c.req.RPCHeader = headerOf("me")
				c.req.Term = 3
				if err := w.AppendOnce("a", to, &c.req, new(raft.AppendEntriesResponse)); err != nil {
					t.Fatal(err)
				}
				if got := w.Peers.Get("a").Acked; got != c.want {
					t.Errorf("acknowledged up to %d, want %d", got, c.want)
				}
			})
		})
	}
}

// A response closes the channel from peers.Table.NextResponse. A failed request does not.
func TestResponseIsASignOfLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, to := scripted(t, success(true, true))
		beat := &raft.AppendEntriesRequest{RPCHeader: headerOf("me"), Term: 3}
		alive := w.Peers.NextResponse("a")
		_ = w.callReplica("a", func() error { return errInjected })
		select {
		case <-alive:
			t.Error("a failed request counts as a sign of life")
		default:
		}
		if err := w.AppendEntries("a", to, beat, new(raft.AppendEntriesResponse)); err != nil {
			t.Fatal(err)
		}
		select {
		case <-alive:
		default:
			t.Error("no sign of life after a response")
		}
	})
}

// The leader finds a silent follower through Raft's own requests, without waiting for a probe.
func TestFailedRequestsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTransport(t, Config{})
		for range 10 {
			time.Sleep(time.Second)
			_ = w.callReplica("a", func() error { return errInjected })
		}
		if got := peers.NewFailureDetector(peers.DetectorConfig{Table: w.Peers}).FailureReason("a"); got == "" {
			t.Error("the failure detector knows of no failure")
		}
	})
}

// A leader whose entries do not commit keeps leading as long as its followers keep receiving their bytes.
func TestAnsweredRequestCountsAsDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 10_000
		w, to := scripted(t, success(true, true))
		err := w.AppendEntries(raft.ServerID(to), to, entriesOf(3, 1, size), new(raft.AppendEntriesResponse))
		if err != nil {
			t.Fatal(err)
		}
		if got := w.Delivered(string(to)); got < size {
			t.Errorf("%d bytes count as delivered, want at least %d", got, size)
		}
	})
}

// A response with an implausible term must be rejected. Raft would adopt any term, and no election
// could succeed after the maximum term.
func TestResponseWithAnImplausibleTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
		client.attach(leadingRaft(t))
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
	})
}

// A failed request closes the idle connections to that replica, and no others.
func TestFailedRequestDropsIdleConnections(t *testing.T) {
	tr := newTestTransport(t, Config{})
	add := func(id string, busy bool) *raftConn {
		near, far := net.Pipe()
		t.Cleanup(func() { _ = far.Close() })
		c := tr.stream.track(near, id)
		c.busy.Store(busy)
		return c
	}
	idle, busy, other := add("a", false), add("a", true), add("b", false)
	calls := 0
	err := tr.callReplica("a", func() error {
		if calls++; calls < 3 {
			// The pool handed out a connection that had been closed.
			return fmt.Errorf("write: %w", net.ErrClosed)
		}
		return errInjected
	})
	if !errors.Is(err, errInjected) || calls != 3 {
		t.Errorf("error %v after %d calls", err, calls)
	}
	for c, open := range map[*raftConn]bool{idle: false, busy: true, other: true} {
		if is := c.SetDeadline(time.Time{}) == nil; is != open {
			t.Errorf("busy %v: open %v, want %v", c.busy.Load(), is, open)
		}
		_ = c.Close()
	}
}

// The library's pool still holds the connections that a failed request has closed.
func TestRequestsSkipDroppedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, to := scripted(t, success(true, true))
		sendHeartbeat := func() {
			beat := &raft.AppendEntriesRequest{RPCHeader: headerOf("me"), Term: 3}
			if err := w.AppendEntries(raft.ServerID(to), to, beat, new(raft.AppendEntriesResponse)); err != nil {
				t.Error(err)
			}
		}
		var concurrent sync.WaitGroup
		for range maxIdleConns {
			concurrent.Go(sendHeartbeat)
		}
		concurrent.Wait()
		_ = w.callReplica(raft.ServerID(to), func() error { return errInjected })
		if n := w.stream.conns.Len(); n != 0 {
			t.Fatalf("%d idle connections are still open", n)
		}
		for range 2 * maxIdleConns {
			sendHeartbeat()
		}
	})
}

// A vote request that times out is repeated a few times, for as long as the election lasts.
func TestVoteRequestIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, candidate := startStaleCandidate(t)
		var asked atomic.Int32
		w, to := scripted(t, func(raft.RPC) { asked.Add(1) })
		for name, c := range map[string]struct {
			server *raft.Raft
			term   uint64
			want   int32
		}{
			"during the election": {candidate.Raft, 3, maxVoteRequests},
			"in a later election": {candidate.Raft, 2, 1},
			"as a follower":       {raftleader.Follower(t, "me", "me", "f"), 1, 1},
			"while Raft starts":   {nil, 3, 1},
		} {
			w.attach(c.server)
			request := &raft.RequestVoteRequest{RPCHeader: headerOf("me"), Term: c.term}
			err := w.RequestVote("f", to, request, new(raft.RequestVoteResponse))
			if n := asked.Swap(0); !IsTimeout(err) || n != c.want {
				t.Errorf("%s: %d requests, want %d (error: %v)", name, n, c.want, err)
			}
		}
	})
}

func TestAbstentionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, to := scripted(t, func(rpc raft.RPC) { rpc.Respond(new(raft.RequestPreVoteResponse), nil) })
		w.Abstain(time.Second)
		time.Sleep(time.Second - 1)
		for _, want := range []error{errAbstaining, nil} {
			request := &raft.RequestPreVoteRequest{RPCHeader: headerOf("me")}
			if err := w.RequestPreVote("f", to, request, new(raft.RequestPreVoteResponse)); !errors.Is(err, want) {
				t.Errorf("error %v, want %v", err, want)
			}
			time.Sleep(time.Nanosecond)
		}
	})
}

// However many responses report a later term, only one request waits for a busy Raft.
func TestLaterTermIsAdoptedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTransport(t, Config{})
		w.attach(leadingRaft(t))
		var delivered atomic.Int32
		w.adoptTerm(9)
		w.adoptTerm(9)
		respond(t, w.Transport, func(rpc raft.RPC) {
			delivered.Add(1)
			rpc.Respond(nil, nil)
		})
		synctest.Wait()
		w.adoptTerm(10)
		if synctest.Wait(); delivered.Load() != 2 {
			t.Errorf("%d requests for two terms", delivered.Load())
		}
	})
}
