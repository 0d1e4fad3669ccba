package librarybugs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// hashicorp/raft issues 503 and 666: a leader whose disk hangs goes on sending heartbeats. It stays
// the leader, and commits nothing.
func TestPlainLeaderWithAHungLogGoesOnLeading(t *testing.T) {
	proof(t)
	leader, follower := plainraft.Pair(t, plainraft.Wire)
	release := make(chan struct{})
	leader.Log.SetFault(func(write func() error) error {
		<-release
		return write()
	})
	entry := leader.Apply([]byte("entry"), eventually.Soon)
	leader.Log.Hit(t, 1)
	for range 20 { // heartbeats
		heard := follower.LastContact()
		eventually.True(t, eventually.Soon, "another heartbeat", func() error {
			if !follower.LastContact().After(heard) {
				return errors.New("none came")
			}
			return nil
		})
	}
	if isResolved(entry) || leader.State() != raft.Leader {
		t.Errorf("the entry is done: %v, and the node is %s: has it stepped down?", isResolved(entry), leader.State())
	}
	leader.Log.SetFault(nil)
	close(release)
	if err := entry.Error(); err != nil {
		t.Error(err)
	}
}

// hashicorp/raft issue 614: a node whose log fails with each write tells nobody, and goes on.
func TestPlainLogFailsInSilence(t *testing.T) {
	proof(t)
	leader, follower := plainraft.Pair(t, plainraft.Wire)
	follower.Log.SetFault(func(func() error) error { return plainraft.ErrInjected })
	leader.Write()
	follower.Log.Hit(t, 5)
	if is := follower.State(); is != raft.Follower {
		t.Errorf("it is %s: does it end now?", is)
	}
	follower.Log.SetFault(nil)
	eventually.True(t, eventually.Soon, "it catches up", func() error { return follower.Has(leader) })
}

// If a write fails after the end of the log was removed, the node still counts the removed entries.
func TestPlainNodeCountsRemovedEntries(t *testing.T) {
	proof(t)
	node, leader := plainraft.Start(t, plainraft.Options{}), plainraft.NewClient(t)
	if !leader.Append(node, &raft.AppendEntriesRequest{
		RPCHeader: plainraft.HeaderOf("a"),
		Term:      1,
		Entries:   plainraft.EntriesOf(1, 1, 16),
	}).Success {
		t.Fatal("the entries were refused")
	}
	writes := 0
	node.Log.SetFault(func(write func() error) error {
		if writes++; writes == 1 { // the removal
			return write()
		}
		return plainraft.ErrInjected
	})
	leader.Append(node, &raft.AppendEntriesRequest{
		RPCHeader:    plainraft.HeaderOf("b"),
		Term:         2,
		PrevLogEntry: 12,
		PrevLogTerm:  1,
		Entries:      plainraft.EntriesOf(2, 13, 14),
	})
	node.Log.SetFault(nil)
	if last, err := node.Log.LastIndex(); err != nil || last != 12 || node.LastIndex() != 16 {
		t.Errorf("the log ends at %d, and the node takes it to end at %d (error %v)", last, node.LastIndex(), err)
	}
}

// A node whose newest snapshot is damaged starts from an older one, though the log has no entries between them.
func TestPlainRaftTakesAnOlderSnapshot(t *testing.T) {
	proof(t)
	dir := t.TempDir()
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	_, transport := raft.NewInmemTransport("node")
	for _, index := range []uint64{20, 40} {
		sink, err := store.Create(1, index, 1, raft.Configuration{}, 1, transport)
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.WriteString(sink, "the state")
		if err := errors.Join(err, sink.Close()); err != nil {
			t.Fatal(err)
		}
	}
	newest, err := filepath.Glob(filepath.Join(dir, "snapshots", "1-40-*", "state.bin"))
	if err != nil || len(newest) != 1 {
		t.Fatal(newest, err)
	}
	if err := os.Truncate(newest[0], 3); err != nil {
		t.Fatal(err)
	}
	if node := plainraft.Start(t, plainraft.Options{Snapshots: store}); node.LastIndex() != 20 {
		t.Errorf("it has started from entry %d", node.LastIndex())
	}
}

// A leader counts entries, not bytes: it takes no snapshot of a few large ones.
func TestPlainLimitsCountEntries(t *testing.T) {
	proof(t)
	snapshots := &countedSnapshots{SnapshotStore: raft.NewInmemSnapshotStore()}
	node := plainraft.Start(t, plainraft.Options{
		Snapshots: snapshots,
		Config: func(c *raft.Config) {
			c.SnapshotInterval, c.SnapshotThreshold = 5*time.Millisecond, 64
		},
	})
	node.Lead()
	for range 32 {
		if err := node.Apply(make([]byte, 1<<20), eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
	}
	if plainraft.BecomesTrue(200*time.Millisecond, func() bool { return snapshots.begun.Load() > 0 }) {
		t.Error("it has taken a snapshot of 32 MiB in 32 entries")
	}
	for range 64 {
		node.Write()
	}
	eventually.True(t, eventually.Soon, "a snapshot of 96 entries", func() error {
		if snapshots.begun.Load() == 0 {
			return fmt.Errorf("none")
		}
		return nil
	})
}
