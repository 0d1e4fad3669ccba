package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/cluster/recovery"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// Recover keeps the data of a replica that has left its cluster, because it may be the last copy.
func TestRecoverKeepsTheDataOfAReplicaThatLeft(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		if err := r.membership.RestartBlank(nil); err != nil {
			t.Fatal(err)
		}
		mustClose(t, r)
		for _, dry := range []bool{true, false} {
			if _, err := recovery.Recover(cfg.DataPath, dry, discard); err == nil ||
				!strings.Contains(err.Error(), `remove "reset"`) {
				t.Errorf("dry %v: %v", dry, err)
			}
		}
		if got := identityOf(t, cfg.DataPath); got.ID != r.ID() || got.Phase != storage.Leaving {
			t.Errorf("it is %+v", got)
		}
	})
}

// The recovered replica keeps no addresses of the old cluster, so that it does not contact its members.
func TestRecoverForgetsTheOldCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := storagetest.New(t)
		storagetest.AddBystanders(t, dir)
		storagetest.AddSnapshotBystanders(t, dir)
		old := identityOf(t, dir)
		old.Peers, old.Phase = []string{"10.0.0.1:4163"}, storage.Forming
		writeIdentity(t, dir, old)
		if _, err := recovery.Recover(dir, false, discard); err != nil {
			t.Fatal(err)
		}
		if is := identityOf(t, dir); is.Cluster == old.Cluster || is.Cluster == "" || len(is.Peers) > 0 ||
			is.Phase != storage.Member || is.ID != old.ID {
			t.Errorf("it is %+v, was %+v", is, old)
		}
	})
}

// Recover reports the newest configuration in the log, even if the replica crashed before its
// identity file recorded that the log has entries.
func TestRecoverReportsTheNewestConfiguration(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := storagetest.New(t)
		id := identityOf(t, dir)
		id.Phase = storage.Admitted
		writeIdentity(t, dir, id)
		var last uint64
		storagetest.WithLog(t, dir, func(bolt *raftboltdb.BoltStore) {
			var before raft.Log
			last, _ = bolt.LastIndex()
			if err := bolt.GetLog(last, &before); err != nil {
				t.Fatal(err)
			}
			servers := []raft.Server{{ID: raft.ServerID(id.ID), Address: "a"},
				{ID: "reader", Address: "r", Suffrage: raft.Nonvoter}}
			entry := &raft.Log{
				Index: last + 1,
				Term:  before.Term,
				Type:  raft.LogConfiguration,
				Data:  raft.EncodeConfiguration(raft.Configuration{Servers: servers}),
			}
			if err := bolt.StoreLog(entry); err != nil {
				t.Fatal(err)
			}
		})
		s, err := recovery.Recover(dir, true, discard)
		if err != nil {
			t.Fatal(err)
		}
		want := []recovery.Server{{ID: "reader"}, {Name: "r1", ID: id.ID, Votes: true}}
		if !slices.Equal(s.Servers, want) || s.LastIndex != last+1 {
			t.Errorf("at entry %d its servers are %+v, want %+v at %d", s.LastIndex, s.Servers, want, last+1)
		}
	})
}

func TestRecoverRejectsUnusableDataPaths(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		blank := t.TempDir()
		d, err := storage.OpenDataPath(filepath.Join(blank, "data"), "r1", false)
		if err != nil {
			t.Fatal(err)
		}
		d.Close()
		running := testConfig(t)
		openReady(t, running)
		for dir, want := range map[string]string{
			filepath.Join(blank, "none"): "holds no replica",
			blank:                        "holds no replica",
			filepath.Join(blank, "data"): "never part of a cluster",
			running.DataPath:             "in use",
		} {
			if _, err := recovery.Recover(dir, false, discard); !errors.Is(err, ErrData) ||
				!strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", dir, err, want)
			}
		}
		if _, err := os.Stat(filepath.Join(blank, "none")); err == nil {
			t.Error("it made the folder")
		}
	})
}

// Recover must read the snapshot, because the log may lack the entries that it covers.
func TestRecoverFromASnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		storagetest.AddBystanders(t, cfg.DataPath)
		r := openReady(t, cfg)
		change(t, r, fsm.CreateTopic("before"))
		if err := r.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		change(t, r, fsm.CreateTopic("after"))
		want := r.registry.State().Fingerprint()
		mustClose(t, r)
		for _, dry := range []bool{true, false, true} {
			s, err := recovery.Recover(cfg.DataPath, dry, discard)
			if err != nil {
				t.Fatal(err)
			}
			if s.Registry.Topics != 2 || s.Registry.Fingerprint != want.String() || len(s.Servers) != 1 {
				t.Errorf("dry %v: %+v", dry, s)
			}
		}
		r = openReady(t, cfg)
		eventually.True(t, eventually.Soon, "both topics", func() error {
			if n := r.registry.State().Counts().Topics; n != 2 {
				return errors.New(listings(r.registry.State()))
			}
			return nil
		})
	})
}
