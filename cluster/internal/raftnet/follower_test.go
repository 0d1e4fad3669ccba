package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

// startFollower starts a Raft node behind a Transport, and returns it with the leader "a" of term 2.
// Package librarybugs sends the same requests to the library's own transport.
func startFollower(t *testing.T) (*plainraft.Network, *plainraft.Node, plainraft.ScriptedLeader) {
	network := plainraft.NewNetwork(t)
	log := raft.NewInmemStore()
	var transport *testTransport
	node := network.Start(plainraft.Options{
		Log: log,
		Wire: func(s raft.StreamLayer) raft.Transport {
			transport = onStream(t, s, Config{LogStore: log, Dir: t.TempDir()})
			transport.acceptAnySnapshot()
			return transport.Transport
		},
		// A snapshot replaces the log up to its index, as it does in package storage.
		Config: func(c *raft.Config) { c.TrailingLogs = 0 },
	})
	transport.attach(node.Raft)
	return network, node, network.NewClient().As("a", 2, node)
}

func expectState(t *testing.T, node *plainraft.Node, applied, last uint64, servers int) {
	t.Helper()
	got := node.GetConfiguration().Configuration().Servers
	if node.AppliedIndex() != applied || node.LastIndex() != last || len(got) != servers {
		t.Errorf("applied %d of %d with the servers %v, want %d of %d with %d servers",
			node.AppliedIndex(), node.LastIndex(), got, applied, last, servers)
	}
}

// appendUncommitted sends a follower the start of a log, without a commit index.
func appendUncommitted(network *plainraft.Network, node *plainraft.Node, leader string, entries []*raft.Log) {
	network.NewClient().Append(node, &raft.AppendEntriesRequest{
		RPCHeader: headerOf(leader),
		Term:      entries[0].Term,
		Entries:   entries,
	})
}

// A snapshot whose last entry the follower has is acknowledged, and changes nothing.
func TestLateSnapshotChangesNothing(t *testing.T) {
	type scenario = func(*plainraft.Network, *plainraft.Node, plainraft.ScriptedLeader) (applied uint64)
	log := plainraft.LogWithConfiguration(10, 8, "a", "b", "node")
	for name, catchUp := range map[string]scenario{
		"applied": func(_ *plainraft.Network, _ *plainraft.Node, leader plainraft.ScriptedLeader) uint64 {
			leader.Append(0, 0, log)
			return 10
		},
		"stored but not applied": func(n *plainraft.Network, node *plainraft.Node, _ plainraft.ScriptedLeader) uint64 {
			appendUncommitted(n, node, "a", log)
			return 0
		},
		"installed before": func(_ *plainraft.Network, _ *plainraft.Node, leader plainraft.ScriptedLeader) uint64 {
			leader.Install(5, 2, "a")
			leader.Append(5, 2, log[5:])
			return 10
		},
		"in a newer snapshot": func(_ *plainraft.Network, _ *plainraft.Node, leader plainraft.ScriptedLeader) uint64 {
			leader.Install(10, 2, "a", "b", "node")
			return 10
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network, node, leader := startFollower(t)
				applied := catchUp(network, node, leader)
				if !leader.Install(5, 2, "a") {
					t.Error("the snapshot was rejected")
				}
				expectState(t, node, applied, 10, 3)
				if network.NewClient().As("deposed", 1, node).Install(5, 1, "a") {
					t.Error("the snapshot of a deposed leader was accepted")
				}
			})
		})
	}
}

// A snapshot that arrives while the follower is writing its last entry is late too.
func TestSnapshotWaitsForEntriesBeingWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, node, leader := startFollower(t)
		node.Log.SetFault(func(write func() error) error {
			time.Sleep(time.Second)
			return write()
		})
		go leader.Append(0, 0, plainraft.LogWithConfiguration(10, 8, "a", "b", "node"))
		node.Log.Hit(t, 1)
		if !network.NewClient().As("a", 2, node).Install(5, 2, "a") {
			t.Error("the snapshot was rejected")
		}
		expectState(t, node, 10, 10, 3)
	})
}

// A snapshot replaces the entries of a deposed leader, wherever they end, and replication continues.
func TestSnapshotReplacesConflictingEntries(t *testing.T) {
	for _, end := range []uint64{4, 5, 6, 20} {
		synctest.Test(t, func(t *testing.T) {
			network, node, leader := startFollower(t)
			appendUncommitted(network, node, "deposed", plainraft.NoopsOf(1, 1, end))
			if !leader.Install(5, 2, "a") || !leader.Append(5, 2, plainraft.NoopsOf(2, 6, 7)) {
				t.Errorf("a follower whose log ended at %d rejected the leader", end)
			}
			expectState(t, node, 7, 7, 1)
		})
	}
}

// A follower accepts requests that start inside its snapshot, and stores the entries after it.
func TestFollowerSkipsCompactedEntries(t *testing.T) {
	for _, c := range []struct{ first, last uint64 }{{1, 2}, {1, 5}, {1, 7}, {3, 4}, {3, 7}, {5, 6}} {
		synctest.Test(t, func(t *testing.T) {
			_, node, leader := startFollower(t)
			leader.Install(5, 2, "a")
			if !leader.Append(c.first-1, min(c.first-1, 2), plainraft.NoopsOf(2, c.first, c.last)) {
				t.Errorf("entries %d to %d were rejected", c.first, c.last)
			}
			expectState(t, node, max(5, c.last), max(5, c.last), 1)
		})
	}
}

// Raft rejects a request that starts at the first entry in a different way once the log has entries again.
func TestFollowerSkipsCompactedAndStoredEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, node, leader := startFollower(t)
		leader.Install(5, 2, "a")
		leader.Append(5, 2, plainraft.NoopsOf(2, 6, 6))
		if !leader.Append(0, 0, plainraft.NoopsOf(2, 1, 8)) {
			t.Error("the entries were rejected")
		}
		expectState(t, node, 8, 8, 1)
	})
}

// Entries that do not continue the follower's log are rejected, even next to applied entries.
func TestFollowerRejectsAnotherHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, node, leader := startFollower(t)
		leader.Append(0, 0, plainraft.NoopsOf(1, 1, 5))
		if leader.Append(5, 2, plainraft.NoopsOf(2, 6, 7)) || leader.Append(6, 2, plainraft.NoopsOf(2, 7, 8)) {
			t.Error("the entries were accepted")
		}
		expectState(t, node, 5, 5, 0)
	})
}
