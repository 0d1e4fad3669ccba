package clustertest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config/systemd"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// awaitReport waits until the replica's summary and findings contain all parts, and returns their text.
func (w *world) awaitReport(r replica, parts ...string) (text string) {
	w.awaitStatusWithin(30*time.Second, r, fmt.Sprintf("the status has %q", parts), func(s api.Status) bool {
		text = fmt.Sprint(s.Summary, s.Findings)
		return containsAll(text, parts...)
	})
	return text
}

// stoppedCluster forms a cluster of three, and stops it.
func (w *world) stoppedCluster(flags ...string) cluster {
	c := w.StartCluster(3, flags...)
	for _, r := range c {
		w.awaitReport(r, "3 of 3 voters are available")
	}
	w.stop(c...)
	return c
}

func TestRecoverOnTwoSurvivorsIsASplitBrain(t *testing.T) {
	simulate(t, func(w *world) {
		survivors := w.stoppedCluster()[:2]
		for _, r := range survivors {
			_, err := r.Recover(true)
			w.Must(err)
			r.Flags = []string{"-bootstrap-expect=3"} // Without -join.
			w.launch(r)
		}
		w.awaitReport(survivors[0], "split_brain", "split brain with r2:", "so merge the clusters",
			"imported the topics of r2 into the cluster that includes r1, run this on r2")
		w.awaitReport(survivors[1], "split_brain", "split brain with r1:")

		// An unrelated cluster at the same address is not a split brain.
		unrelated := survivors[1]
		w.stop(unrelated)
		unrelated.Wipe()
		unrelated.Flags = nil
		w.launch(unrelated)
		w.awaitReport(unrelated, "All is well")
		w.awaitReport(survivors[0], "All is well")
		w.stop(survivors...)
	})
}

// Three empty replicas that cannot find the survivor would form a cluster of their own.
func TestRecoverFromASurvivorOutsideJoin(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		survivor := w.startJoining("r4", "-reader")
		w.awaitReady(survivor)
		w.create(survivor, "orders")
		w.stop(c...)
		w.stop(survivor)
		advice, err := survivor.Recover(true)
		w.Must(err)
		if !strings.Contains(advice, "-join lists r4") {
			w.Errorf("recover advises: %s", advice)
		}
		w.start(survivor)
		for _, r := range c {
			r.Wipe()
			r.Flags = []string{"-bootstrap-expect=3", "-join=r1,r2,r3,r4"}
		}
		w.start(c...)
		for _, r := range c {
			w.checkTopics(r, "orders")
		}
	})
}

// The leader keeps calling a dead reader until it removes that reader, which takes an hour.
func TestReplacedReaderRaisesNoWarning(t *testing.T) {
	simulate(t, func(w *world) {
		leader := w.startOne()
		old := w.startJoining("r2", "-reader")
		w.awaitReady(old)
		w.stop(old)
		w.awaitReport(leader, "replica_down")
		w.awaitReady(w.startJoining("r3", "-reader"))
		w.create(leader, "orders")
		time.Sleep(90 * time.Second)
		for _, f := range w.status(leader).Findings {
			if f.Severity != api.Note {
				w.Errorf("%s: %s", f.Kind, f.What)
			}
		}
	})
}

func TestTwoEmptyVolumes(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.stoppedCluster()
		c[1].Wipe()
		c[2].Wipe()
		w.launch(c...)
		w.awaitReport(c[0], "lookups fail", "r2 and r3 restarted without their data", "raftlookupd recover")
		w.awaitReport(c[1], "the existing cluster (r1) has no leader", "raftlookupd recover")
		w.stop(c...)
	})
}

func TestFilesThatWouldStopARestart(t *testing.T) {
	simulate(t, func(w *world) {
		dir := w.TempDir()
		write := func(name, text string) string {
			path := filepath.Join(dir, name)
			w.write(path, text)
			return path
		}
		const key = "a2tra2tra2tra2tra2traw==\n"
		settings := fmt.Sprintf("gossip_key_file = %q\n", write("key", key))
		r := w.startOne("-config=" + write("config.toml", settings))

		write("config.toml", "raft_timeout = fast\n")
		w.awaitReport(r, "problem", "restart_blocked", "r1 will fail to start", "config.toml, line 1")

		write("config.toml", fmt.Sprintf("auth_file = %q\n", write("auth.toml", "token = hunter\n")))
		if text := w.awaitReport(r, "auth.toml is invalid"); strings.Contains(text, "hunter") {
			w.Errorf("the finding quotes the auth file: %s", text)
		}

		write("key", "no key\n")
		write("config.toml", settings)
		w.awaitReport(r, "not a key", "gossip_key_file")

		write("key", key)
		w.awaitReport(r, "All is well")

		w.write(filepath.Join(r.DataPath(), "replica.json"), "{")
		w.awaitReport(r, "restart_blocked", "replica.json", "snapshot save FILE, where URL is", "address of r1")

		// Permissions do not apply to root, so make the directory unwritable by removing it.
		w.Must(os.RemoveAll(filepath.Join(r.DataPath(), "snapshots")))
		w.awaitReport(r, "snapshot directory is not writable")
		w.stop(r)
	})
}

func TestServiceSettingsThatWouldStopARestart(t *testing.T) {
	simulate(t, func(w *world) {
		defaults := filepath.Join(w.TempDir(), "raftlookupd")
		r := w.AddReplica("r1")
		r.Service = &systemd.Layout{Defaults: defaults}
		w.start(r)

		w.write(defaults, "RAFTLOOKUPD_LOG_LEVEL=loud\n")
		w.awaitReport(r, "problem", "restart_blocked", defaults+", line 1: RAFTLOOKUPD_LOG_LEVEL")
		w.write(defaults, "RAFTLOOKUPD_LOG_LEVEL=debug\n")
		w.awaitReport(r, "All is well")
		w.stop(r)
	})
}

// The machine that takes the backups may be the one that is lost, so every replica must remember.
func TestOverdueBackup(t *testing.T) {
	simulate(t, func(w *world) {
		const maxAge = 30 * time.Second
		c := w.stoppedCluster(fmt.Sprint("-backup-max-age=", maxAge))
		w.start(c...)
		w.awaitReport(c[2], "All is well")
		w.backup(c[2])
		time.Sleep(maxAge + 5*time.Second)
		w.awaitReport(c[2], "All is well")

		w.Must(c[2].Post("/cluster/snapshot/saved"))
		saved := fmt.Sprintf("\nraftlookupd_backup_last_timestamp_seconds %g\n", float64(time.Now().Unix()))
		time.Sleep(maxAge - 5*time.Second)
		for _, r := range c {
			w.awaitReport(r, "All is well")
			if !strings.Contains(w.metrics(r), saved) {
				w.Errorf("%s lacks %q", r, saved)
			}
		}
		w.stop(c...)

		time.Sleep(maxAge)
		w.launch(c[:2]...)
		w.awaitReport(c[0], "backup_overdue")
		w.Must(c[1].Post("/cluster/snapshot/saved"))
		time.Sleep(5 * time.Second)
		if text := w.awaitReport(c[0]); strings.Contains(text, "backup_overdue") {
			w.Errorf("after a new backup: %s", text)
		}
		w.stop(c[:2]...)
	})
}

// The cluster works through both faults while it is idle, so only a finding warns of them.
func TestLatentNetworkFaultsAreReported(t *testing.T) {
	for kind, inject := range map[string]func(w *world, faulty replica, others cluster){
		diag.DNSFailure: func(_ *world, faulty replica, _ cluster) { faulty.Machine.SetDNS(simnet.DNSSilent) },
		diag.ReplicationStalled: func(w *world, faulty replica, others cluster) {
			for _, r := range others {
				w.Net.SetOneWay(r.Machine, faulty.Machine, simnet.Link{MTU: 1400})
			}
		},
	} {
		t.Run(kind, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.startCluster(3)
				leader, faulty := c.AwaitLeader(), follower(c)
				inject(w, faulty, c.Without(faulty))
				w.awaitStatusWithin(2*time.Minute, leader, "the status has "+kind, func(s api.Status) bool {
					return slices.ContainsFunc(s.Findings, func(f api.Finding) bool { return f.Kind == kind })
				})
			})
		})
	}
}
