package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

// A follower that has accepted a commit index from a leader must not restart in an older term, even
// if it has neither voted in the leader's term nor stored an entry of it. A deposed leader could
// otherwise truncate entries that the follower has acknowledged as committed.
func TestTermOfACommitSurvivesACrash(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		checkTermSurvivesACrash(t, w, func(request *raft.AppendEntriesRequest, last *raft.Log) {
			request.PrevLogEntry = last.Index
			request.PrevLogTerm = last.Term
			request.LeaderCommitIndex = last.Index
		})
	})
}

// A request that overlaps the log may truncate the only entries from which a restart would recover a term.
func TestTermOfAnOverlapSurvivesACrash(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		checkTermSurvivesACrash(t, w, func(request *raft.AppendEntriesRequest, last *raft.Log) {
			request.PrevLogEntry = last.Index - 1
			request.PrevLogTerm = last.Term
			request.Entries = []*raft.Log{last}
		})
	})
}

// checkTermSurvivesACrash sends a follower a request of a new term, and checks the term in a copy of its
// data path. fill completes the request, given the last entry that the follower has applied.
func checkTermSurvivesACrash(t *testing.T, w *world, fill func(request *raft.AppendEntriesRequest, last *raft.Log)) {
	t.Helper()
	w.startCluster(2)
	w.checkSameState()
	leader, follower := w.leader(), w.follower()
	var last raft.Log
	if err := follower.Stores().Log.GetLog(follower.AppliedIndex(), &last); err != nil {
		t.Fatal(err)
	}
	id := []byte(leader.ID())
	request := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: id},
		Term:      last.Term + 100,
	}
	fill(request, &last)
	// Without the old leader there is no election that would write the term for another reason.
	if err := leader.Raft().Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	dialer := cluster.OpenPort(t, leader.Local(), leader.Keys(), leader.Peers())
	sender := raftnet.New(raftnet.Config{ID: leader.ID(), Dialer: dialer, Peers: leader.Peers()})
	defer func() { _ = sender.Close() }()
	var response raft.AppendEntriesResponse
	err := sender.AppendOnce(raft.ServerID(follower.ID()), raft.ServerAddress(follower.ID()), request, &response)
	if err != nil || !response.Success {
		t.Fatalf("response %+v, error %v", response, err)
	}

	image := filepath.Join(t.TempDir(), "crashed")
	if err := os.CopyFS(image, os.DirFS(follower.Data().Dir)); err != nil {
		t.Fatal(err)
	}
	stores, closeStores := cluster.StoresOf(t, image)
	defer closeStores()
	if term, err := stores.Stable.GetUint64([]byte("CurrentTerm")); err != nil || term != request.Term {
		t.Errorf("after a crash the term is %d (error %v), want %d", term, err, request.Term)
	}
}

// failAfterTruncation makes a deposed leader truncate its log, and fails its later writes with the given error.
func (w *world) failAfterTruncation(fault error) (old *cluster.Replica) {
	t := w.T
	var own uint64
	eventually.True(t, 2*eventually.Soon, "a leader that is cut off writes an entry", func() error {
		w.heal()
		old = w.leader()
		own = old.Raft().LastIndex() + 1
		w.cutOff(old)
		if err := old.Raft().Apply(fsm.EncodeCommands(), eventually.Soon).Error(); old.Raft().LastIndex() < own {
			return fmt.Errorf("it was deposed before: %w", err)
		}
		return nil
	})
	next := w.daemons().Without(w.daemon(old)).AwaitLeader().Opened()
	cluster.MustChange(t, next, fsm.CreateTopic("instead"))
	eventually.True(t, eventually.Soon, "the others' log is longer", func() error {
		if at := next.Raft().LastIndex(); at >= own {
			return nil
		}
		return errors.Join(errors.New("it is not"), next.Change(t.Context(), fsm.CreateTopic("instead")))
	})
	var syncs atomic.Int32
	w.onLogSync(old, func() error {
		if syncs.Add(1) == 1 { // The truncation succeeds.
			return nil
		}
		return fault
	})
	w.heal()
	return old
}

// A leader that was cut off has uncommitted entries. Its disk fails while the new leader replaces them. It writes the
// entries once the disk works.
func TestReplicaOutlivesAFailedWriteAfterATruncation(t *testing.T) {
	for want, fault := range map[string]error{
		"is full":    cluster.DiskError("write", syscall.ENOSPC),
		"has failed": plainraft.ErrInjected,
	} {
		simulate(t, func(t *testing.T, w *world) {
			w.startCluster(3)
			old := w.failAfterTruncation(fault)
			time.Sleep(10 * time.Second)
			if ready, reason := old.Ready(); ready || !strings.Contains(reason, want) {
				t.Errorf("ready: %t, reason %q", ready, reason)
			}
			w.repairDisk(old)
			w.checkNoneFailed()
			w.ready()
			w.checkSameState()
		})
	}
}
