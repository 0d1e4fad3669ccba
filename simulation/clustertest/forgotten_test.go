package clustertest

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// These tests leave a step out of a procedure. It is reported after a minute, which lies between these times.
const (
	stillSilent = 55 * time.Second
	reportedBy  = 75 * time.Second
)

// awaitWarning waits until a replica's status and metrics have a warning about the given replica, or about none.
func (w *world) awaitWarning(limit time.Duration, r replica, kind, about string) {
	w.awaitStatusWithin(limit, r, "the status warns of "+kind, func(s api.Status) bool {
		return slices.ContainsFunc(s.Findings, func(f api.Finding) bool {
			return f.Kind == kind && f.Severity == api.Warning && strings.Join(f.Where, ",") == about
		})
	})
	want := fmt.Sprintf("\nraftlookupd_finding{kind=%q,replica=%q} 1\n", kind, about)
	if !strings.Contains(w.metrics(r), want) {
		w.Errorf("%s lacks %q", r, want)
	}
}

func (w *world) awaitNoWarning(r replica) {
	w.awaitStatusWithin(time.Minute, r, "no warning is left", func(s api.Status) bool {
		return len(findings.WithoutNotes(s.Findings)) == 0
	})
}

// checkNoWarning checks that the replicas report nothing but notes for a while.
func (w *world) checkNoWarning(duration time.Duration, replicas ...replica) {
	for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(3 * time.Second) {
		for _, r := range replicas {
			if found := findings.WithoutNotes(w.status(r).Findings); len(found) > 0 {
				w.Fatalf("%s reports %+v", r, found)
			}
		}
	}
}

// startNsqd starts an nsqd on a new machine, and waits until the first replica lists it.
func (w *world) startNsqd(name string, c ...replica) *simulation.Nsqd {
	n := w.StartNsqd(w.AddMachine(name), cluster(c).TCPAddresses()...)
	w.awaitNsqd(c[0], name)
	return n
}

func (w *world) awaitNsqd(r replica, nsqd string) {
	w.Await(r.Name()+" lists "+nsqd, func() error {
		var nodes struct{ Producers []struct{ Hostname string } }
		if err := r.GetJSON("/nodes", &nodes); err != nil || !strings.Contains(fmt.Sprint(nodes), nsqd) {
			return fmt.Errorf("nodes %v, error %w", nodes, err)
		}
		return nil
	})
}

// drain runs lookupctl drain, and reports whether it has warned.
func (w *world) drain(r replica, args ...string) (warned bool) {
	process := w.Operator.NewProcess()
	defer process.Kill()
	var stderr strings.Builder
	args = append([]string{"--addr", r.HTTPAddress(), "drain"}, args...)
	if code := ctl.RunOn(w.Context(), process.Host(), args, nil, nil, io.Discard, &stderr); code != 0 {
		w.Fatalf("%q exits with %d: %s", args, code, &stderr)
	}
	return strings.Contains(stderr.String(), "warning: no nsqd is left")
}

func TestAllNsqdsAreLeftDrained(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		first, second := w.startNsqd("n1", r), w.startNsqd("n2", r)
		if early, last := w.drain(r, "n1"), w.drain(r, "n2"); early || !last {
			w.Errorf("the first drain warns: %v; the last one warns: %v", early, last)
		}
		w.checkNoWarning(stillSilent, r)
		w.awaitWarning(reportedBy-stillSilent, r, diag.AllNsqdsDrained, "")
		first.Stop()
		second.Stop()
		w.awaitNoWarning(r)

		// The drain is old, but the operator still gets a minute to end it.
		w.StartNsqd(first.Machine, r.TCPAddress())
		w.checkNoWarning(stillSilent, r)
		w.awaitWarning(reportedBy-stillSilent, r, diag.AllNsqdsDrained, "")
		w.drain(r, "n1", "--undo")
		w.awaitNoWarning(r)
	})
}

// An nsqd without topics is hidden from a client that may read only some.
func TestDrainWithAPartialViewDoesNotWarn(t *testing.T) {
	simulate(t, func(w *world) {
		file := w.TempDir() + "/auth.toml"
		w.write(file, "[[entry]]\nname = 'anonymous'\nmay = ['read']\ntopics = ['mine']\n"+
			"[[entry]]\nname = 'operators'\nnetwork = '10.0.0.0/8'\nmay = ['write']\n")
		r := w.AddReplica("r1", "-auth-file="+file)
		w.start(r)
		w.StartNsqd(w.AddMachine("n2"), r.TCPAddress())
		w.StartNsqd(w.AddMachine("n1"), r.TCPAddress()).Create("mine", "")
		w.awaitNsqd(r, "n1")
		time.Sleep(5 * time.Second)
		if w.drain(r, "n1") {
			w.Errorf("drain warns, although n2 takes messages")
		}
	})
}

func TestNsqdsAreNotEnrolledAfterGrowing(t *testing.T) {
	simulate(t, func(w *world) {
		old := w.startOne()
		n := w.startNsqd("n1", old)
		c := cluster{old, w.startJoining("r2", overlayFlag), w.startJoining("r3", overlayFlag)}
		w.Await("the cluster grows", c.Healthy)
		w.restart(old, "-join=r2,r3")
		w.awaitAllWell(c)
		w.checkNoWarning(stillSilent-10*time.Second, c...)
		w.awaitWarning(reportedBy, old, diag.NotEnrolled, "r3")
		n.SetLookupds(c.TCPAddresses()...)
		w.awaitNoWarning(old)
	})
}

func TestRecoveryEndsWithOneVoter(t *testing.T) {
	simulate(t, func(w *world) {
		survivor := w.stoppedCluster()[0]
		_, err := survivor.Recover(true)
		w.Must(err)
		w.start(survivor)
		w.checkNoWarning(stillSilent, survivor)
		w.awaitWarning(reportedBy-stillSilent, survivor, diag.Voters, "")

		survivor.Flags = nil
		w.restart(survivor, "-bootstrap-expect=1")
		w.checkNoWarning(reportedBy, survivor)
	})
}

// The first replica of a migration is a sole voter, even while a swap leaves no nsqlookupd running.
func TestMigrationDoesNotWarnOfItsSoleVoter(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.AddCluster("r", 3)
		stops := []func(){w.startNsqlookupd(c[1], 4161), w.startNsqlookupd(c[2], 4161)}
		w.start(c[0])
		w.checkNoWarning(reportedBy, c[0])
		for _, stop := range stops {
			stop()
		}
		w.checkNoWarning(15*time.Second, c[0])
	})
}
