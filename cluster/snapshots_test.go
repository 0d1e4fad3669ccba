package cluster

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/trees"
)

// newGapCluster returns a cluster whose third replica is stopped, and is so far behind that it needs a snapshot. That
// replica keeps the default number of trailing entries.
func newGapCluster(t *testing.T) *testCluster {
	t.Helper()
	c := newTestCluster(t, 3, nil)
	for _, r := range c.others(2) {
		quickSnapshots(t, r)
	}
	register(t, session(t, c.replicas[0], 1), "topic", "channel")
	c.checkSameState()
	missed := c.replicas[2].raft.LastIndex()
	c.stop(2)
	n := 0
	eventually.True(t, eventually.Soon, "the others' logs begin after what the third has", func() error {
		for range 20 {
			n++
			change(t, c.replicas[0], fsm.CreateTopic(fmt.Sprintf("missed-%d", n)))
		}
		for _, r := range c.running() {
			if first, err := r.stores.Log.FirstIndex(); err != nil || first <= missed+1 {
				return fmt.Errorf("%s begins at %d, %d is needed, error %v", r.Name(), first, missed+2, err)
			}
		}
		return nil
	})
	return c
}

// spansOf reads the state of a closed data path's log, as a start does.
func spansOf(t testing.TB, dir string) storage.LogState {
	t.Helper()
	s, closeStores := storesOf(t, dir)
	defer closeStores()
	return s.Found
}

// Elections and promotions compare the last terms that replicas report, so the term of an installed
// snapshot must count before the next entry arrives.
func TestLastTermAfterInstallingASnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGapCluster(t)
		if _, err := c.leader().Transfer(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		leader := c.leader()
		change(t, leader, fsm.CreateTopic("in-the-new-term"))
		compact(t, leader)
		snapshotted := leader.raft.LastIndex()

		c.drop(message.replicates)
		behind := c.start(2)
		c.drop(func(m message) bool { return m.replicates() && behind.raft.LastIndex() >= snapshotted })
		eventually.True(t, eventually.Soon, "the snapshot is installed", func() error {
			if last := behind.raft.LastIndex(); last < snapshotted {
				return fmt.Errorf("the log ends at %d, want %d", last, snapshotted)
			}
			return nil
		})
		if got, want := behind.local.Stats().LastTerm, leader.local.Stats().LastTerm; got != want {
			t.Errorf("got the last term %d, want %d", got, want)
		}
		c.heal()
	})
}

func TestRestartsAfterInstallingASnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGapCluster(t)
		dir := filepath.Join(c.dir, "2")
		for run := range 3 {
			c.start(2)
			c.ready()
			change(t, c.replicas[2], fsm.CreateTopic(fmt.Sprintf("life-%d", run)))
			c.checkSameState()
			c.stop(2)
			state := spansOf(t, dir)
			if state.Snapshot.Index == 0 || state.Gap() != 0 || state.Obsolete() != 0 || len(state.Spans) == 0 {
				t.Errorf("start %d: it leaves %+v", run, state)
			}
			if _, err := Recover(dir, true, discard); err != nil {
				t.Errorf("start %d: recover: %v", run, err)
			}
		}
		for i := range 2 {
			c.stop(i)
		}
		for i := range 3 { // Restart the whole cluster.
			c.start(i)
		}
		c.ready()
		c.checkSameState()
		if !lists(read(t, c.replicas[2]), "topic", 1) {
			t.Error("a registration is lost")
		}
	})
}

// leaveHole makes the third replica catch up by a snapshot as release 0.1.0 did, which leaves a hole in the log. It
// returns the closed data path.
func leaveHole(t *testing.T, c *testCluster) (dir string) {
	t.Helper()
	dir = c.dataPath(2)
	var old []*raft.Log
	storagetest.WithLog(t, dir, func(log *raftboltdb.BoltStore) {
		for i, entry := uint64(1), new(raft.Log); log.GetLog(i, entry) == nil; i, entry = i+1, new(raft.Log) {
			old = append(old, entry)
		}
	})
	c.start(2)
	c.ready()
	change(t, c.replicas[2], fsm.CreateTopic("above the hole"))
	c.checkSameState()
	c.stop(2)
	// Release 0.1.0 kept the entries that an installed snapshot covers.
	storagetest.WithLog(t, dir, func(log *raftboltdb.BoltStore) {
		if err := log.StoreLogs(old); err != nil {
			t.Fatal(err)
		}
	})
	if state := spansOf(t, dir); state.Gap() == 0 || state.Gap() != state.Obsolete() {
		t.Fatalf("there is no hole in %+v", state)
	}
	return dir
}

func TestStartClosesAGapLeftByRelease010(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGapCluster(t)
		want := c.replicas[0].registry.State().Counts().Topics + 1
		dir := leaveHole(t, c)
		before := spansOf(t, dir)
		for _, dry := range []bool{true, true, false} {
			copied := trees.Copy(t, dir)
			s, err := Recover(copied, dry, discard)
			if err != nil {
				t.Fatalf("dry %v: %v", dry, err)
			}
			if s.Registry.Topics != want {
				t.Errorf("dry %v: it recovers %d topics, want %d", dry, s.Registry.Topics, want)
			}
			if after := spansOf(t, copied); dry && fmt.Sprint(after) != fmt.Sprint(before) {
				t.Errorf("a dry run made %+v of %+v", after, before)
			}
			if !dry {
				r := openReady(t, configAt(t, copied))
				if got := read(t, r).Counts().Topics; got != want {
					t.Errorf("after recovering it has %d topics, want %d", got, want)
				}
				mustClose(t, r)
			}
		}
		for range 2 {
			c.start(2)
			c.ready()
			c.checkSameState()
			c.stop(2)
			if state := spansOf(t, dir); state.Gap() != 0 {
				t.Errorf("the hole is there still: %+v", state)
			}
		}
	})
}

func TestInstalledSnapshotDropsOlderEntries(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGapCluster(t)
		r := c.start(2)
		waitReady(t, r)
		if r.stores.RaftLog == nil {
			t.Error("the log is not followed while Raft runs")
		}
		eventually.True(t, eventually.Soon, "the log begins after the snapshot", func() error {
			first, err := r.stores.Log.FirstIndex()
			if end := r.stores.Snapshots.Newest().Index; err != nil || end == 0 || first > 0 && first <= end {
				return fmt.Errorf("it begins at %d, the snapshot ends at %d, error %v", first, end, err)
			}
			return nil
		})
	})
}
