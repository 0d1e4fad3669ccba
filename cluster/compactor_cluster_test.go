package cluster_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func TestFollowersCatchUpAfterCompactionBySize(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		bounds := storage.LogLimits{Snapshot: 256 << 10, Trailing: 1 << 20}
		w.startCluster(3)
		for _, r := range w.running() {
			cluster.LimitLog(r, bounds)
		}
		n := 0
		write := func(count int) {
			leader := w.leader()
			for range count {
				n++
				s, err := leader.OpenSession(cluster.LargeNsqd(n), func() {})
				if err != nil { // It has lost leadership, or is behind.
					time.Sleep(50 * time.Millisecond)
					leader = w.leader()
					continue
				}
				_, _ = s.Register("topic", "")
				cluster.EndSession(s)
				time.Sleep(5 * time.Millisecond)
			}
		}
		for range 2 {
			f := w.follower()
			w.cutOff(f)
			write(40)
			w.heal()
			write(10)
			stopped := w.follower()
			w.stop(stopped)
			write(40)
			cluster.LimitLog(w.startAgain(stopped), bounds)
			write(10)
		}
		w.ready()
		w.checkSameState()
		sent := strings.Count(w.log(), "Installed remote snapshot")
		for _, r := range w.running() {
			eventually.True(t, eventually.Soon, "a short log", func() error {
				first, err := r.Stores().Log.FirstIndex()
				if err == nil && first < uint64(n)/4 { // An entry may hold two sessions.
					err = fmt.Errorf("the log of %s begins at %d", r.Name(), first)
				}
				return err
			})
		}
		if sent == 0 {
			t.Error("the log reached back far enough for every follower")
		}
	})
}

// The temporary directory of a container is often small or read-only.
func TestIncomingSnapshotIsSpooledInTheDataPath(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		leader := w.startCluster(1)[0]
		if _, err := leader.OpenSession(cluster.LargeNsqd(1), func() {}); err != nil {
			t.Fatal(err)
		}
		cluster.MustChange(t, leader, fsm.CreateTopic("topic"))
		cluster.Compact(t, leader)
		newcomer := w.AddReplica("r2", "-join=r1")
		w.Net.SetLink(w.daemon(leader).Machine, newcomer.Machine, simnet.Link{Bandwidth: 200 << 10})
		w.start(newcomer)
		eventually.True(t, eventually.Soon, "the snapshot arrives", func() error {
			files, err := filepath.Glob(filepath.Join(newcomer.DataPath(), storage.IncomingPattern))
			if len(files) == 0 {
				return errors.Join(errors.New("the data path has no part of it"), err)
			}
			return nil
		})
		w.ready()
	})
}

// The disk still takes log entries, so only this finding tells the operator why the replica does not catch up.
func TestSnapshotThatDoesNotFitIsReported(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		leader := w.startCluster(1)[0]
		cluster.MustChange(t, leader, fsm.CreateTopic("topic"))
		cluster.Compact(t, leader)
		var hasRoom atomic.Bool
		newcomer := w.AddReplica("r2", "-join=r1")
		newcomer.AlterHost = func(h *host.Host) {
			h.SyncHook = func(path string) error {
				if !hasRoom.Load() && strings.HasPrefix(path, filepath.Join(newcomer.DataPath(), "snapshots")) {
					return platform.FullErrors()[0]
				}
				return nil
			}
		}
		w.start(newcomer)
		isReported := func() bool {
			return slices.ContainsFunc(leader.Status(t.Context()).Findings, func(f api.Finding) bool {
				return f.Kind == diag.DiskFull && strings.Contains(f.What, "r2 has no room for the leader's")
			})
		}
		eventually.True(t, eventually.Soon, "the finding", func() error {
			if !isReported() {
				return fmt.Errorf("%+v", leader.Status(t.Context()).Findings)
			}
			return nil
		})
		hasRoom.Store(true)
		w.ready()
		if time.Sleep(5 * time.Second); isReported() {
			t.Error("the finding outlasts its cause")
		}
	})
}
