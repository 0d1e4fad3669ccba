package environments

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// await fails the test unless check returns nil within stepTimeout.
func await(t *testing.T, what string, check func() error) {
	t.Helper()
	if _, err := fleet.Until(t.Context(), stepTimeout, check); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// addMachines adds n replicas to the fleet without starting them.
func addMachines(t *testing.T, f *fleet.Fleet, n int) []*fleet.Replica {
	t.Helper()
	var added []*fleet.Replica
	for range n {
		r, err := f.Spare()
		must(t, err)
		added = append(added, r)
		f.Replicas = append(f.Replicas, r)
	}
	return added
}

// joinFlags returns the recommended flags for a cluster of three at the given machines.
func joinFlags(machines ...*fleet.Replica) []string {
	var addresses []string
	for _, r := range machines {
		addresses = append(addresses, r.IP)
	}
	return []string{"-join", strings.Join(addresses, ","), "-bootstrap-expect", "3"}
}

// oneCluster checks that the given replicas are ready and are the only members of one cluster, and
// returns its ID.
func oneCluster(ctx context.Context, replicas ...*fleet.Replica) (id string, err error) {
	for _, r := range replicas {
		s, err := r.Status(ctx)
		if err != nil {
			return "", err
		}
		members := 0
		for _, m := range s.Members {
			if m.Role != "none" {
				members++
			}
		}
		if !s.Ready || members != len(replicas) || (id != "" && s.ClusterID != id) {
			return "", fmt.Errorf("%s: ready %v, cluster %q, members %+v", r.Name(), s.Ready, s.ClusterID, s.Members)
		}
		id = s.ClusterID
	}
	return id, nil
}

// TestReplaceAllMachines replaces all three machines with differently named ones, taking each step
// as soon as /readyz allows. In a script, + starts the next new machine, - stops the next old one,
// and x powers it off.
func TestReplaceAllMachines(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"stop-first":  "-+-+-+",
		"start-first": "+-+-+-",
		"mixed":       "+--++-",
		"power-off":   "x+x+x+",
	} {
		t.Run(name, func(t *testing.T) {
			f := harness.NewFleet(t, 3)
			ctx := t.Context()
			must(t, f.Form(ctx))
			running := slices.Clone(f.Replicas)
			for range 3 {
				_, err := f.AddNsqd(ctx, running...)
				must(t, err)
			}
			machines := addMachines(t, f, 3)
			consumer, err := f.AddConsumer(fleet.Common, "archive")
			must(t, err)
			var sent []string
			publish := func() {
				for _, n := range f.Nsqds {
					sent = append(sent, fmt.Sprint("m", len(sent)))
					must(t, n.Publish(ctx, fleet.Common, sent[len(sent)-1]))
				}
			}

			for _, step := range script {
				publish()
				switch step {
				case '+':
					r := machines[0]
					machines = machines[1:]
					running = append(running, r)
					must(t, r.StartAs(f.Programs().Raftlookupd, joinFlags(running...)...))
					await(t, r.Name()+" is ready", func() error { return r.Ready(ctx) })
					await(t, "the nsqds are enrolled", func() error {
						_, err := r.Lookupctl(ctx, "enroll", "--all", "--replace")
						return err
					})
				case '-':
					_, err := running[0].Process.Stop(ctx)
					must(t, err)
					running = running[1:]
				case 'x':
					_, err := f.Lab.Cut(f.Isolate(running[0]))
					must(t, err)
					running[0].Process.Kill()
					running = running[1:]
				}
			}

			await(t, "the new machines tolerate a failure", func() error {
				_, err := oneCluster(ctx, running...)
				if a, _ := running[2].Get(ctx, "/readyz?tolerate=1"); err == nil && a.Status != 200 {
					err = fmt.Errorf("%d %s", a.Status, a.Body)
				}
				return errors.Join(err, change(ctx, running))
			})
			_, err = f.AddNsqd(ctx, running...)
			must(t, err)
			publish()
			await(t, "every nsqd is listed, and every message has arrived", func() error {
				for _, r := range running {
					if n, err := r.Producers(ctx, fleet.Common); err != nil || n != len(f.Nsqds) {
						return fmt.Errorf("%s lists %d nsqds (%w)", r.Name(), n, err)
					}
				}
				got, err := consumer.Messages()
				missing := slices.DeleteFunc(slices.Clone(sent), func(m string) bool { return slices.Contains(got, m) })
				if len(missing) > 0 {
					return fmt.Errorf("%v are missing", missing)
				}
				return err
			})
		})
	}
}

// TestReusedAddressMergesNoClusters gives a staging machine the IP address of an absent production
// replica, which production both remembers and lists in -join. The two clusters must stay separate.
func TestReusedAddressMergesNoClusters(t *testing.T) {
	f := harness.NewFleet(t, 3)
	ctx := t.Context()
	must(t, f.Form(ctx))
	production, reused := slices.Clone(f.Replicas[:2]), f.Replicas[2]
	before, err := production[0].Status(ctx)
	must(t, err)
	_, err = reused.Process.Stop(ctx)
	must(t, err, os.RemoveAll(reused.DataPath()))

	staging := append([]*fleet.Replica{reused}, addMachines(t, f, 2)...)
	args := append(joinFlags(staging...), "-name", reused.Name(), "-data-path", "data", "-broadcast-address", reused.IP)
	reused.Process, err = reused.Node.Start("raftlookupd", f.Programs().Raftlookupd, args...)
	must(t, err, fleet.Hold(ctx, 5*time.Second)) // production retries the address several times
	for _, r := range staging[1:] {
		must(t, r.StartAs(f.Programs().Raftlookupd, joinFlags(staging...)...))
	}
	await(t, "staging is a cluster of its own", func() error {
		id, err := oneCluster(ctx, staging...)
		if id == before.ClusterID {
			t.Fatal("the replica was absorbed by the production cluster")
		}
		return err
	})
	after, err := production[0].Status(ctx)
	must(t, err)
	if fmt.Sprint(voterIDs(after)) != fmt.Sprint(voterIDs(before)) {
		t.Errorf("the production voters changed from %+v to %+v", before.Members, after.Members)
	}
	if s, err := reused.Status(ctx); err != nil || len(s.Members) != len(staging) {
		t.Errorf("staging lists %+v (%v)", s.Members, err)
	}
}

func voterIDs(s fleet.Status) (ids []string) {
	for _, m := range s.Members {
		if m.Role != "none" {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// TestGrowingFormsNoSecondCluster lets new replicas find each other before the members of an
// encrypted cluster respond. They must join that cluster instead of forming their own.
func TestGrowingFormsNoSecondCluster(t *testing.T) {
	t.Parallel()
	for _, n := range []int{2, 3} {
		t.Run(fmt.Sprint("by-", n), func(t *testing.T) {
			f := harness.NewFleet(t, 3)
			ctx := t.Context()
			old := slices.Clone(f.Replicas)
			must(t, f.Secure(), f.Form(ctx))
			await(t, "gossip is encrypted", func() error {
				if out, err := old[0].Lookupctl(ctx, "keyring", "status"); !strings.Contains(string(out), "gossip") {
					return fmt.Errorf("%s (%w)", out, err)
				}
				return nil
			})
			for _, r := range old {
				must(t, r.Process.Pause())
			}
			for _, r := range addMachines(t, f, n) {
				must(t, r.StartAs(f.Programs().Raftlookupd, joinFlags(f.Replicas...)...))
			}
			must(t, fleet.Hold(ctx, 5*time.Second))
			for _, r := range old {
				must(t, r.Process.Resume())
			}
			await(t, "all are in one cluster", func() error {
				_, err := oneCluster(ctx, f.Replicas...)
				return err
			})
		})
	}
}
