package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

func TestWhyNsqdsAreRejected(t *testing.T) {
	for name, c := range map[string]struct {
		facts nsqdFacts
		want  error
	}{
		"healthy":                       {nsqdFacts{}, nil},
		"left":                          {nsqdFacts{left: true, connected: true, leaderKnown: true}, api.ErrLeft},
		"no leader":                     {nsqdFacts{isolated: true}, api.ErrIsolated},
		"a leader that does not answer": {nsqdFacts{isolated: true, leaderKnown: true}, api.ErrLeaderSilent},
		"a leader since a moment":       {nsqdFacts{isolated: true, leaderKnown: true, connected: true}, nil},
	} {
		if got := c.facts.rejection(); !errors.Is(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestNewLeaderAcceptsNsqdsRightAfterIsolation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		r.reads.Isolated.Store(true) // WatchIsolation clears this only at its next check.
		if err := r.nsqdRejection(); err != nil {
			t.Errorf("the leader refuses nsqds: %v", err)
		}
		if ok, reason := r.Ready(); !ok {
			t.Errorf("the leader is not ready: %s", reason)
		}
	})
}

func TestNotReadyBeforeItHasCaughtUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		disk.hangAfter(writesBeforeFirstEntry + 1) // The first entry is the configuration.
		r := open(t, cfg)
		if _, err := r.Read(context.Background(), ""); !errors.Is(err, api.ErrNotReady) {
			t.Errorf("error %v, want ErrNotReady", err)
		}
		if ready, reason := r.Ready(); ready || reason == "" {
			t.Errorf("ready %v, reason %q", ready, reason)
		}
		if asOf := r.reads.FreshAsOf(); !asOf.IsZero() {
			t.Errorf("fresh as of %s ago", time.Since(asOf))
		}
		if !r.Admits() {
			t.Error("an nsqd must be able to register in the meantime")
		}
		register(t, session(t, r, 1), "topic", "")
		disk.repair()
		waitReady(t, r)
		if !lists(read(t, r), "topic", 1) {
			t.Error("what came early is missing")
		}
	})
}

// Only the overlay serves lookups on a replica that is not ready, and only while its registry can be trusted.
func TestReadyForLookupsWithoutBeingReady(t *testing.T) {
	const overlay = api.WithoutQuorumOverlay
	for name, c := range map[string]struct {
		mode  api.WithoutQuorum
		fault func(*Replica)
		want  bool
	}{
		"the disk is full":         {overlay, func(*Replica) {}, true},
		"without the overlay":      {api.WithoutQuorumServe, func(*Replica) {}, false},
		"the registry differs":     {overlay, func(r *Replica) { r.dispatcher.Diverges.Store(true) }, false},
		"Raft has stopped":         {overlay, func(r *Replica) { r.raft.Shutdown() }, false},
		"lookups require a leader": {overlay, func(r *Replica) { r.settings.ReadsNeedLeader = true }, false},
	} {
		runInBubble(t, name, func(t *testing.T) {
			cfg := testConfig(t)
			cfg.Mode = c.mode
			disk := withDisk(t, &cfg)
			r := openReady(t, cfg)
			s := session(t, r, 1)
			awaitApplied(t, r)
			disk.fill()
			s.Register("topic", "")
			eventually.True(t, eventually.Soon, "the replica is not ready", func() error {
				if ok, _ := r.Ready(); ok || r.terms.Term().HasLeader() {
					return errors.New("it is ready, or has a leader")
				}
				return nil
			})
			c.fault(r)
			if got, reason := r.ReadyForLookups(); got != c.want {
				t.Errorf("ready for lookups: %v (%s)", got, reason)
			}
		})
	}
}
