package traffic

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
	"github.com/raftlookupd/raftlookupd/testkit/check"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// convergeWithin is how long replicas may take to return the same listings after the last change.
const convergeWithin = 5 * time.Second

// TestStockLookupds runs the torture traffic against three nsqlookupds and restarts one. The checks
// must detect that they share no state and that the restarted one has forgotten its nsqds. Three
// raftlookupd replicas must pass the same checks.
func TestStockLookupds(t *testing.T) {
	if err := netlab.Check(); err != nil {
		if os.Getenv("E2E_STRICT") == "1" {
			t.Fatalf("%v, and E2E_STRICT=1", err)
		}
		t.Skip(err)
	}
	dir := t.TempDir()
	ours, err := fleet.Build(dir, "../../../..")
	if err != nil {
		t.Fatal(err)
	}
	start := func(ctx context.Context, lab *netlab.Lab, p fleet.Programs, n int) (*fleet.Fleet, error) {
		return fleet.Start(ctx, lab, p, n)
	}
	for _, c := range []struct {
		name  string
		start func(context.Context, *netlab.Lab, fleet.Programs, int) (*fleet.Fleet, error)
		keeps bool
	}{
		{"nsqlookupd", fleet.StartStock, false},
		{"raftlookupd", start, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			lab, err := netlab.New(c.name, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			defer lab.Close()
			f, err := c.start(t.Context(), lab, ours, 3)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			var broken []string
			violations := check.All(restartOne(t, f))
			for _, v := range violations {
				broken = append(broken, v.Invariant)
			}
			for _, invariant := range []string{"i1", "i3", "i6", "i8"} {
				if slices.Contains(broken, invariant) == c.keeps {
					t.Errorf("%s should hold: %v; violations: %v", invariant, c.keeps, violations)
				}
			}
		})
	}
}

// restartOne runs traffic, kills and restarts a replica, and returns the records.
func restartOne(t *testing.T, f *fleet.Fleet) *history.Run {
	dir := t.TempDir()
	out, err := history.Create(dir)
	if err != nil {
		t.Fatal(err)
	}
	traffic := Start(t.Context(), f, out, time.Now(), time.Minute, 1)
	watcher := f.Watch(t.Context())
	n, err := f.AddNsqd(t.Context(), f.Replicas...)
	if err := errors.Join(err, watcher.Expect(t.Context(), n)); err != nil {
		t.Fatal(err)
	}
	victim := f.Replicas[1]
	broke := history.Fault{
		Kind:     "f1",
		What:     "kill " + victim.Name(),
		Replicas: []string{victim.Name()},
		Start:    traffic.now(),
	}
	victim.Process.Kill()
	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	broke.End = traffic.now()
	out.Add(broke)
	fleet.Hold(t.Context(), 2*time.Second) // nsqd takes up to 15 s to notice, so it has not reconnected yet
	traffic.cancelActive()
	traffic.endRest()
	traffic.loops.Wait()
	var names []string
	for _, r := range f.Replicas {
		names = append(names, r.Name())
	}
	for _, a := range watcher.Stop().Absences {
		out.Add(history.Absence{
			Nsqd:    a.Nsqd,
			Knows:   names,
			Replica: a.Replica,
			Listing: a.Listing,
			Start:   broke.End,
			Length:  a.Length,
		})
	}
	for _, s := range compareListings(t, f) {
		out.Add(s)
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	run, err := history.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// compareListings returns a hash of each replica's listings, after waiting briefly for them to
// converge.
func compareListings(t *testing.T, f *fleet.Fleet) []history.Status {
	var all []history.Status
	fleet.Until(t.Context(), convergeWithin, func() error {
		all = nil
		for _, r := range f.Replicas {
			listings, err := listings(t.Context(), r)
			if err != nil {
				return err
			}
			all = append(all, history.Status{
				Replica:     r.Name(),
				Cluster:     "listings",
				Fingerprint: fmt.Sprintf("%x", sha256.Sum256(listings)),
			})
		}
		for _, s := range all {
			if s.Fingerprint != all[0].Fingerprint {
				return errors.New("the listings differ")
			}
		}
		return nil
	})
	if len(all) != len(f.Replicas) {
		t.Fatal("a replica does not answer")
	}
	return all
}

// listings returns a replica's /lookup responses for all its topics.
func listings(ctx context.Context, r *fleet.Replica) ([]byte, error) {
	a, err := r.Get(ctx, "/topics")
	if err != nil {
		return nil, err
	}
	var body struct{ Topics []string }
	if err := json.Unmarshal(a.Body, &body); err != nil {
		return nil, err
	}
	slices.Sort(body.Topics)
	var all []byte
	for _, topic := range body.Topics {
		a, err := r.Get(ctx, "/lookup?topic="+url.QueryEscape(topic))
		if err != nil {
			return nil, err
		}
		all = append(append(all, topic...), a.Body...)
	}
	return all, nil
}
