package slowio

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const (
	ms = time.Millisecond
	// stepTimeout is longer than any step takes on a busy machine, so exceeding it means that the
	// cluster is stuck.
	stepTimeout = time.Minute
)

// within fails the test unless check eventually returns nil. The time taken is logged but not
// checked.
func within(t *testing.T, what string, check func() error) {
	t.Helper()
	took, err := fleet.Until(t.Context(), stepTimeout, check)
	if err != nil {
		t.Errorf("%s: %v", what, err)
		return
	}
	t.Logf("%s: after %v", what, took.Round(ms))
}

// maySlow prepares a replica, before it starts, so that its disk can be slowed down.
func maySlow(t *testing.T, r *fleet.Replica) {
	t.Helper()
	harness.Needs(t, r.MaySlowSyncs())
}

// start starts all replicas without waiting for them.
func start(t *testing.T, f *fleet.Fleet) {
	t.Helper()
	for _, r := range f.Replicas {
		if err := r.Start(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAllDisksSlow starts a new cluster in which every disk is slow. It must elect a leader and
// accept changes.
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

// TestLeaderLostWithSlowFollower kills or pauses the leader of three replicas, while one follower
// has a slow disk. The two followers must elect a leader.
func TestLeaderLostWithSlowFollower(t *testing.T) {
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

// TestLeaderWithSlowDisk slows the leader's disk down under writes. Leadership must move to another
// replica and not return.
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
			within(t, "changes are accepted", func() error { return clients.succeedSince(time.Time{}) })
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
