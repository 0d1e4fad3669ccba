package recovery

import (
	"errors"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftlog"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// The tests that start a replica on the result are in package cluster.
func TestRecoverReportsAFailedWrite(t *testing.T) {
	dir, log := storagetest.New(t), slog.New(slog.DiscardHandler)
	d, err := storage.OpenDataPath(dir, "", false)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	stores, err := storage.OpenStores(d, raftlog.Plain(log))
	if err != nil {
		t.Fatal(err)
	}
	defer stores.Close()
	snapshots := d.Path(storage.SnapshotDir)
	if err := errors.Join(os.RemoveAll(snapshots), os.WriteFile(snapshots, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	err = writeNewCluster(d, stores, log)
	if !errors.Is(err, storage.ErrData) || !strings.Contains(err.Error(), dir) ||
		!strings.Contains(err.Error(), "cannot be recovered") {
		t.Errorf("got %v", err)
	}
}

// Each recovery makes a new cluster, and remembers the peers of all earlier ones.
func TestRecoverTwice(t *testing.T) {
	dir := storagetest.New(t)
	var former []storage.FormerPeer
	for _, peer := range []string{"r2", "r3"} {
		old, err := storage.OpenDataPath(dir, "", false)
		if err != nil {
			t.Fatal(err)
		}
		table, err := peers.LoadTable(old, old.Cluster(), peers.TableConfig{})
		table.AddAddress(peer, peer+":4162")
		former = append(former, storage.FormerPeer{ID: peer, Addresses: []string{peer + ":4162"}})
		if err := errors.Join(err, table.Save()); err != nil {
			t.Fatal(err)
		}
		old.Close()
		if _, err := Recover(dir, false, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		d, err := storage.OpenUnchanged(dir)
		if err != nil {
			t.Fatal(err)
		}
		d.Close()
		if d.Cluster() == old.Cluster() || !reflect.DeepEqual(d.Identity().Former, former) {
			t.Errorf("the identity is %+v, was %+v", d.Identity(), old.Identity())
		}
	}
}

func TestRefusedRecoveryChangesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		phase        storage.Phase
		cluster      string
		given        []string
		noLog, inUse bool
	}{
		"running":               {phase: storage.Member, cluster: "c", inUse: true},
		"has left":              {phase: storage.Leaving, cluster: "c"},
		"about to join another": {phase: storage.Leaving, cluster: "c", given: []string{"a:1"}},
		"a log, but no cluster": {phase: storage.Joining},
		"admitted, but no log":  {phase: storage.Admitted, cluster: "c", noLog: true},
		"forming, but no log":   {phase: storage.Forming, cluster: "c", noLog: true},
		"has lost its log":      {phase: storage.Member, cluster: "c", noLog: true},
	} {
		dir := t.TempDir()
		if !c.noLog {
			dir = storagetest.New(t)
		}
		d, err := storage.OpenDataPath(dir, "r1", false)
		if err != nil {
			t.Fatal(err)
		}
		err = d.Update(func(me *storage.Identity) { me.Phase, me.Cluster, me.GivenAddrs = c.phase, c.cluster, c.given })
		if err != nil {
			t.Fatal(err)
		}
		if !c.inUse {
			d.Close()
		}
		before := trees.Read(t, dir, storage.LockFile)
		for _, dry := range []bool{true, false} {
			_, err := Recover(dir, dry, slog.New(slog.DiscardHandler))
			if changed := trees.Difference(before, trees.Read(t, dir, storage.LockFile)); err == nil || changed != "" {
				t.Errorf("%s, dry %t: changed %q, error %v", name, dry, changed, err)
			}
		}
		d.Close()
	}
}
