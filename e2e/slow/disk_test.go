package slow

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

const (
	ms = time.Millisecond
	// patience is longer than any step takes on a busy machine. Replicas that cannot do it never do.
	patience = time.Minute
)

// within fails the test unless check returns nil at last. How long that took is only logged.
func within(t *testing.T, what string, check func() error) {
	t.Helper()
	took, err := fleet.Until(t.Context(), patience, check)
	if err != nil {
		t.Errorf("%s: %v", what, err)
		return
	}
	t.Logf("%s: after %v", what, took.Round(ms))
}

// maySlow lets the test slow down the disk of a replica that has not started.
func maySlow(t *testing.T, r *fleet.Replica) {
	t.Helper()
	harness.Needs(t, r.MaySlowSyncs())
}

// start starts all replicas, and does not wait.
func start(t *testing.T, f *fleet.Fleet) {
	t.Helper()
	for _, r := range f.Replicas {
		if err := r.Start(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAllDisksSlow starts new replicas whose disks are all slow. They must elect a leader and accept changes.
func TestAllDisksSlow(t *testing.T) {
	t.Parallel()
	for _, sync := range []time.Duration{100 * ms, 500 * ms} {
		t.Run(sync.String(), func(t *testing.T) {
			f := harness.NewFleet(t, 3)
			for _, r := range f.Replicas {
				maySlow(t, r)
				r.SlowSyncs(sync)
			}
			begin := time.Now()
			start(t, f)
			clients := startClients(t, f)
			within(t, "a change is accepted", func() error { return clients.succeedSince(begin) })
		})
	}
}

// TestLeaderLostBesideSlowDisk kills or pauses the leader of three replicas, one of which has a slow disk. The other
// two must elect a leader.
func TestLeaderLostBesideSlowDisk(t *testing.T) {
	const sync = 300 * ms
	f := harness.NewFleet(t, 3)
	slow, leaders := f.Replicas[0], f.Replicas[1:]
	maySlow(t, slow)
	if err := f.Form(t.Context()); err != nil {
		t.Fatal(err)
	}
	clients := startClients(t, f)
	for i, c := range []struct {
		what      string
		lose, end func(*fleet.Replica) error
	}{
		{"killed", func(r *fleet.Replica) error { r.Process.Kill(); return nil }, (*fleet.Replica).Start},
		{"paused", func(r *fleet.Replica) error {
			return r.Process.Pause()
		}, func(r *fleet.Replica) error { return r.Process.Resume() }},
	} {
		t.Run(c.what, func(t *testing.T) {
			leader := leaders[i]
			if err := f.Lead(t.Context(), leader); err != nil {
				t.Fatal(err)
			}
			faster := slow.SlowSyncs(sync)
			start := time.Now()
			if err := c.lose(leader); err != nil {
				t.Fatal(err)
			}
			within(t, "a change is accepted", func() error { return clients.succeedSince(start) })
			faster()
			if err := c.end(leader); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestLeaderWithSlowDisk slows the disk of a leader down while changes go on. Another replica must lead, and stay the
// leader.
func TestLeaderWithSlowDisk(t *testing.T) {
	t.Parallel()
	for _, sync := range []time.Duration{400 * ms, 800 * ms} {
		t.Run(sync.String(), func(t *testing.T) {
			const watched = 8 * time.Second
			f := harness.NewFleet(t, 3)
			slow := f.Replicas[0]
			maySlow(t, slow)
			if err := f.Form(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := f.Lead(t.Context(), slow); err != nil {
				t.Fatal(err)
			}
			clients := startClients(t, f)
			within(t, "changes go on", func() error { return clients.succeedSince(time.Time{}) })
			anotherLeads := func() error {
				for _, r := range f.Others(slow) {
					if s, err := r.Status(t.Context()); err != nil || s.Leader == slow.Name() || s.Leader == "" {
						return fmt.Errorf("%s says that %q leads, %v", r.Name(), s.Leader, err)
					}
				}
				return nil
			}
			start := time.Now()
			slow.SlowSyncs(sync)
			within(t, "another replica leads", anotherLeads)
			fleet.Hold(t.Context(), watched-time.Since(start))
			if err := anotherLeads(); err != nil {
				t.Errorf("after %v: %v", watched, err)
			}
			t.Logf("no change was accepted for %v", clients.longestGap(start).Round(ms))
		})
	}
}
