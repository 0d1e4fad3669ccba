package raftnet

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/testkit/raftleader"
)

func TestIsHeartbeat(t *testing.T) {
	entry := []*raft.Log{{Index: 1}}
	for _, c := range []struct {
		req  raft.AppendEntriesRequest
		want bool
	}{
		{raft.AppendEntriesRequest{Term: 3}, true},
		{raft.AppendEntriesRequest{Term: 3, LeaderCommitIndex: 1}, false},
		{raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 1, PrevLogTerm: 1}, false},
		{raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 1}, false},
		{raft.AppendEntriesRequest{Term: 3, PrevLogTerm: 1}, false},
		{raft.AppendEntriesRequest{Term: 3, Entries: entry}, false},
	} {
		if got := isHeartbeat(&c.req); got != c.want {
			t.Errorf("%+v: %v", c.req, got)
		}
	}
}

// A heartbeat is sent only by the leader of its term.
func TestOnlyTheLeaderOfATermSendsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := leadingRaft(t), raftleader.Follower(t, "me", "me", "a")
		var received atomic.Int32
		w, to := scripted(t, func(rpc raft.RPC) {
			received.Add(1)
			success(true, false)(rpc)
		})
		for _, c := range []struct {
			when   string
			server *raft.Raft
			term   uint64
			want   error
		}{
			{"Raft is starting", nil, 1, nil},
			{"the leader", leader, leader.CurrentTerm(), nil},
			{"the leader of a later term", leader, leader.CurrentTerm() - 1, raft.ErrLeadershipLost},
			{"a follower in the same term", follower, follower.CurrentTerm(), raft.ErrLeadershipLost},
		} {
			w.attach(c.server)
			beat := &raft.AppendEntriesRequest{RPCHeader: headerOf(leadingID), Term: c.term}
			err := w.AppendEntries("a", to, beat, new(raft.AppendEntriesResponse))
			if sent := received.Swap(0) > 0; !errors.Is(err, c.want) || sent != (c.want == nil) {
				t.Errorf("%s: sent = %v, error %v; want %v", c.when, sent, err, c.want)
			}
		}
	})
}

// slowLog is a log whose writes take a second.
type slowLog struct{ raft.LogStore }

func (slowLog) StoreLogs([]*raft.Log) error {
	time.Sleep(time.Second)
	return nil
}

// Only a follower that is writing confirms a leader on Raft's behalf, and only the leader of its own term.
func TestHeartbeatWhileWriting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower, leader := raftleader.Follower(t, "me", "me", "a"), leadingRaft(t)
		w := newTestTransport(t, Config{Disk: &storage.DiskWatch{}})
		check := func(when string, server *raft.Raft, term uint64, want bool) {
			t.Helper()
			w.attach(server)
			if _, ok := w.whileWriting(&raft.AppendEntriesRequest{Term: term}); ok != want {
				t.Errorf("%s: responded = %v", when, ok)
			}
		}
		term := follower.CurrentTerm()
		log := storage.WatchedLog{LogStore: slowLog{}, DiskWatch: w.Disk}
		go log.StoreLog(&raft.Log{Index: 2})
		synctest.Wait()
		check("its own term", follower, term, true)
		check("an earlier term", follower, term-1, false)
		check("a later term", follower, term+1, false)
		check("not a follower", leader, leader.CurrentTerm(), false)
		w.attach(follower)
		response := w.deliver(&raft.AppendEntriesRequest{Term: term}, nil)
		if r, _ := response.Response.(*raft.AppendEntriesResponse); r == nil || !r.Success || r.Term != term {
			t.Errorf("while Raft takes no requests: %+v", response)
		}
		time.Sleep(2 * time.Second)
		check("after the write", follower, term, false)
	})
}
