package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

// The transport writes the term outside Raft's stable store, and the disk watchdog must cover that write too.
func TestHungWriteOfTheTermIsAFault(t *testing.T) {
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
		eventually.True(t, eventually.Soon, "the disk counts as hung", func() error {
			if fault := r.stores.Space.Fault(); !errors.Is(fault, storage.ErrDiskHangs) {
				return fmt.Errorf("the fault is %w", fault)
			}
			return nil
		})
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
