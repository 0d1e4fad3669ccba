package cluster_test

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/cluster/recovery"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// startGapCluster starts three replicas. It returns the daemon of the third, which is stopped, and is so far
// behind that it needs a snapshot. That replica keeps the default number of trailing entries.
func startGapCluster(t *testing.T, w *world) *simulation.Replica {
	t.Helper()
	all := w.startCluster(3)
	for _, r := range all[:2] {
		cluster.QuickSnapshots(t, r)
	}
	cluster.MustRegister(t, cluster.MustOpenSession(t, all[0], 1), "topic", "channel")
	w.checkSameState()
	missed := all[2].Raft().LastIndex()
	w.stop(all[2])
	n := 0
	eventually.True(t, eventually.Soon, "the others' logs begin after what the third has", func() error {
		for range 20 {
			n++
			cluster.MustChange(t, all[0], fsm.CreateTopic(fmt.Sprintf("missed-%d", n)))
		}
		for _, r := range w.running() {
			if first, err := r.Stores().Log.FirstIndex(); err != nil || first <= missed+1 {
				return fmt.Errorf("%s begins at %d, %d is needed, error %v", r.Name(), first, missed+2, err)
			}
		}
		return nil
	})
	return w.daemon(all[2])
}

// spansOf reads the state of a closed data path's log, as a start does.
func spansOf(t testing.TB, dir string) storage.LogState {
	t.Helper()
	s, closeStores := cluster.StoresOf(t, dir)
	defer closeStores()
	return s.Found
}

// Elections and promotions compare the last terms that replicas report, so the term of an installed
// snapshot must count before the next entry arrives.
func TestLastTermAfterInstallingASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		third := startGapCluster(t, w)
		if _, err := w.leader().Transfer(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		leader := w.leader()
		cluster.MustChange(t, leader, fsm.CreateTopic("in-the-new-term"))
		cluster.Compact(t, leader)
		snapshotted := leader.Raft().LastIndex()

		w.drop(message.replicates)
		behind := w.start(third)
		w.drop(func(m message) bool { return m.replicates() && behind.Raft().LastIndex() >= snapshotted })
		eventually.True(t, eventually.Soon, "the snapshot is installed", func() error {
			if last := behind.Raft().LastIndex(); last < snapshotted {
				return fmt.Errorf("the log ends at %d, want %d", last, snapshotted)
			}
			return nil
		})
		if got, want := behind.LastTerm(), leader.LastTerm(); got != want {
			t.Errorf("got the last term %d, want %d", got, want)
		}
		w.heal()
	})
}

func TestRestartsAfterInstallingASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		third := startGapCluster(t, w)
		dir := third.DataPath()
		for run := range 3 {
			w.start(third)
			w.ready()
			cluster.MustChange(t, third.Opened(), fsm.CreateTopic(fmt.Sprintf("life-%d", run)))
			w.checkSameState()
			w.Must(third.Stop())
			state := spansOf(t, dir)
			if state.Snapshot.Index == 0 || state.Gap() != 0 || state.Obsolete() != 0 || len(state.Spans) == 0 {
				t.Errorf("start %d: it leaves %+v", run, state)
			}
			if _, err := recovery.Recover(dir, true, cluster.Discard); err != nil {
				t.Errorf("start %d: recover: %v", run, err)
			}
		}
		w.restartAll()
		w.checkSameState()
		if !cluster.Lists(cluster.MustRead(t, third.Opened()), "topic", 1) {
			t.Error("a registration is lost")
		}
	})
}

// leaveHole makes the third replica catch up by a snapshot as release 0.1.0 did, which leaves a hole in the log. It
// returns the closed data path.
func leaveHole(t *testing.T, w *world, third *simulation.Replica) (dir string) {
	t.Helper()
	dir = third.DataPath()
	var old []*raft.Log
	storagetest.WithLog(t, dir, func(log *raftboltdb.BoltStore) {
		for i, entry := uint64(1), new(raft.Log); log.GetLog(i, entry) == nil; i, entry = i+1, new(raft.Log) {
			old = append(old, entry)
		}
	})
	w.start(third)
	w.ready()
	cluster.MustChange(t, third.Opened(), fsm.CreateTopic("above the hole"))
	w.checkSameState()
	w.Must(third.Stop())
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
	simulate(t, func(t *testing.T, w *world) {
		third := startGapCluster(t, w)
		want := w.running()[0].Registry().State().Counts().Topics + 1
		dir := leaveHole(t, w, third)
		before := spansOf(t, dir)
		for _, dry := range []bool{true, true, false} {
			copied := trees.Copy(t, dir)
			s, err := recovery.Recover(copied, dry, cluster.Discard)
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
				r := cluster.OpenReady(t, cluster.ConfigAt(t, copied))
				if got := cluster.MustRead(t, r).Counts().Topics; got != want {
					t.Errorf("after recovering it has %d topics, want %d", got, want)
				}
				cluster.MustClose(t, r)
			}
		}
		for range 2 {
			w.start(third)
			w.ready()
			w.checkSameState()
			w.Must(third.Stop())
			if state := spansOf(t, dir); state.Gap() != 0 {
				t.Errorf("the hole is there still: %+v", state)
			}
		}
	})
}

func TestInstalledSnapshotDropsOlderEntries(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		third := startGapCluster(t, w)
		r := w.start(third)
		cluster.WaitReady(t, r)
		if r.Stores().RaftLog == nil {
			t.Error("the log is not followed while Raft runs")
		}
		eventually.True(t, eventually.Soon, "the log begins after the snapshot", func() error {
			first, err := r.Stores().Log.FirstIndex()
			if end := r.Stores().Snapshots.Newest().Index; err != nil || end == 0 || first > 0 && first <= end {
				return fmt.Errorf("it begins at %d, the snapshot ends at %d, error %v", first, end, err)
			}
			return nil
		})
	})
}
