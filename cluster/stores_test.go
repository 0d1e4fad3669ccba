package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// A follower that has accepted a commit index from a leader must not restart in an older term, even
// if it has neither voted in the leader's term nor stored an entry of it. A deposed leader could
// otherwise truncate entries that the follower has acknowledged as committed.
func TestTermOfACommitSurvivesACrash(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		checkTermSurvivesACrash(t, func(request *raft.AppendEntriesRequest, last *raft.Log) {
			request.PrevLogEntry = last.Index
			request.PrevLogTerm = last.Term
			request.LeaderCommitIndex = last.Index
		})
	})
}

// A request that overlaps the log may truncate the only entries from which a restart would recover a term.
func TestTermOfAnOverlapSurvivesACrash(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		checkTermSurvivesACrash(t, func(request *raft.AppendEntriesRequest, last *raft.Log) {
			request.PrevLogEntry = last.Index - 1
			request.PrevLogTerm = last.Term
			request.Entries = []*raft.Log{last}
		})
	})
}

// checkTermSurvivesACrash sends a follower a request of a new term, and checks the term in a copy of its
// data path. fill completes the request, given the last entry that the follower has applied.
func checkTermSurvivesACrash(t *testing.T, fill func(request *raft.AppendEntriesRequest, last *raft.Log)) {
	t.Helper()
	c := newTestCluster(t, 2, nil)
	c.checkSameState()
	leader, follower := c.leader(), c.follower()
	var last raft.Log
	if err := follower.stores.Log.GetLog(follower.applied.Load(), &last); err != nil {
		t.Fatal(err)
	}
	id := []byte(leader.ID())
	request := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: id},
		Term:      last.Term + 100,
	}
	fill(request, &last)
	// Without the old leader there is no election that would write the term for another reason.
	if err := leader.raft.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	dialer := openPort(t, leader.self, leader.keys, leader.peers)
	sender := raftnet.New(raftnet.Config{ID: leader.ID(), Dialer: dialer, Peers: leader.peers})
	defer func() { _ = sender.Close() }()
	var response raft.AppendEntriesResponse
	err := sender.AppendOnce(raft.ServerID(follower.ID()), raft.ServerAddress(follower.ID()), request, &response)
	if err != nil || !response.Success {
		t.Fatalf("response %+v, error %v", response, err)
	}

	image := filepath.Join(t.TempDir(), "crashed")
	if err := os.CopyFS(image, os.DirFS(follower.data.Dir)); err != nil {
		t.Fatal(err)
	}
	stores, closeStores := storesOf(t, image)
	defer closeStores()
	if term, err := stores.Stable.GetUint64([]byte("CurrentTerm")); err != nil || term != request.Term {
		t.Errorf("after a crash the term is %d (error %v), want %d", term, err, request.Term)
	}
}

// The transport writes the term outside Raft's stable store, and the disk watchdog must cover that write too.
func TestHungWriteOfTheTermShutsTheReplicaDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var hangs atomic.Bool
		cfg := testConfig(t)
		cfg.Host.SyncHook = onSync(storage.VotesFile, func() error {
			if hangs.Load() {
				<-t.Context().Done()
			}
			return nil
		})
		r := openReady(t, cfg)
		var last raft.Log
		if err := r.stores.Log.GetLog(r.applied.Load(), &last); err != nil {
			t.Fatal(err)
		}
		hangs.Store(true)
		start := time.Now()
		err := appendAs(t, r, port.Peer{ID: "leader", Cluster: r.data.Cluster()}, r.ID(), &raft.AppendEntriesRequest{
			RPCHeader:         plainraft.HeaderOf("leader"),
			Term:              last.Term + 100,
			PrevLogEntry:      last.Index,
			PrevLogTerm:       last.Term,
			LeaderCommitIndex: last.Index,
		})
		if err == nil {
			t.Error("the request was accepted before its term was on disk")
		}
		checkFailure(t, r, "cannot write the term", "the disk hangs")
		if took := time.Since(start); took < storage.WriteLimit {
			t.Errorf("the replica shut down after %s, before the limit of %s", took, storage.WriteLimit)
		}
	})
}

// Raft's term and vote go through the vote store, and can be read back after the replica has closed.
func TestVoteSurvivesClose(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := t.TempDir()
		r := openReady(t, configAt(t, dir))
		id := r.ID()
		mustClose(t, r)
		s, closeStores := storesOf(t, dir)
		defer closeStores()
		term, err := s.Stable.GetUint64([]byte("CurrentTerm"))
		votedIn, err2 := s.Stable.GetUint64([]byte("LastVoteTerm"))
		votedFor, err3 := s.Stable.Get([]byte("LastVoteCand"))
		if err := errors.Join(err, err2, err3); err != nil || term == 0 || votedIn != term || string(votedFor) != id {
			t.Errorf("vote of term %d for %q, want term %d for %q (error %v)", votedIn, votedFor, term, id, err)
		}
	})
}

// A leader that was cut off has uncommitted entries. Its disk fails while the new leader replaces them.
func TestReplicaShutsDownIfAWriteFailsAfterATruncation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		var sick int
		var old *Replica
		var own uint64
		eventually.True(t, 2*eventually.Soon, "a leader that is cut off writes an entry", func() error {
			c.heal()
			sick = c.choose("leader")
			old = c.replicas[sick]
			own = old.raft.LastIndex() + 1
			c.cutOff(old)
			if err := old.raft.Apply(fsm.EncodeCommands(), eventually.Soon).Error(); old.raft.LastIndex() < own {
				return fmt.Errorf("it was deposed before: %w", err)
			}
			return nil
		})
		next := c.leader(c.others(sick)...)
		change(t, next, fsm.CreateTopic("instead"))
		eventually.True(t, eventually.Soon, "the others' log is longer", func() error {
			if at := next.raft.LastIndex(); at >= own {
				return nil
			}
			return errors.Join(errors.New("it is not"), next.Change(t.Context(), fsm.CreateTopic("instead")))
		})
		c.disks[sick].failAfter(1, plainraft.ErrInjected) // The truncation succeeds.
		c.heal()
		select {
		case err := <-old.Failed():
			if !strings.Contains(err.Error(), "truncated entries") {
				t.Errorf("it ends with %v", err)
			}
		case <-time.After(eventually.Soon):
			t.Error("it does not end")
		}
	})
}
