package simulation_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/simulation"
)

func TestStaleSnapshotIsNoBackup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		c[1].Kill()
		c[2].Kill()
		time.Sleep(10 * time.Second)
		file := filepath.Join(dir, "stale.snap")
		mustLookupctl(w, c[0], "snapshot save --force "+file)
		if out := mustLookupctl(w, c[0], "snapshot inspect "+file); !strings.Contains(out, "may lack the changes") {
			w.Errorf("inspect printed:\n%s", out)
		}
		w.Must(c[0].Post("/cluster/snapshot/saved")) // lookupctl 0.5.0 reports every snapshot.
		if out := mustLookupctl(w, c[0], "status"); strings.Contains(out, "Last backup") {
			w.Errorf("status printed:\n%s", out)
		}
	})
}

func TestSurvivorIsTheReplicaToKeep(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		c[0].Kill()
		c[1].Kill()
		for _, r := range c[:2] {
			r.Wipe()
			r.Start()
		}
		time.Sleep(30 * time.Second)
		out := mustLookupctl(w, c[0], "members")
		if strings.Contains(out, string(api.HealthOtherCluster)) || strings.Contains(out, "cannot serve lookups") ||
			strings.Contains(out, string(api.HealthNotInGossip)) || !strings.Contains(out, "keep the data on r3") {
			w.Errorf("members printed:\n%s", out)
		}
		if out, err := c[0].Lookupctl("can-restart", "r3"); !strings.Contains(fmt.Sprint(out, err), "cannot tell") {
			w.Errorf("can-restart printed %q, %v", out, err)
		}
	})
}

func TestTwoVotersTolerateNoRestart(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		out, err := w.StartCluster(2)[0].Lookupctl("can-restart", "r1")
		if err == nil || !strings.Contains(out+err.Error(), "add a third voter") {
			w.Errorf("can-restart printed %q, %v", out, err)
		}
	})
}
