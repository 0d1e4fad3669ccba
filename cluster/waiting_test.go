package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestWhyNsqdsAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		facts nsqdFacts
		want  error
	}{
		"healthy":                       {nsqdFacts{}, nil},
		"left":                          {nsqdFacts{left: true, connected: true, leaderKnown: true}, api.ErrLeft},
		"no leader":                     {nsqdFacts{isolated: true}, api.ErrIsolated},
		"a leader that does not answer": {nsqdFacts{isolated: true, leaderKnown: true}, api.ErrUnanswered},
		"a leader since a moment":       {nsqdFacts{isolated: true, leaderKnown: true, connected: true}, nil},
	} {
		if got := c.facts.refusal(); !errors.Is(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// A replica that becomes the leader after an isolation accepts nsqds at once.
func TestLeaderAfterIsolationTakesNsqds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		r.reads.Isolated.Store(true) // until WatchIsolation looks again, within a second
		if err := r.refusesNsqds(); err != nil {
			t.Errorf("the leader refuses nsqds: %v", err)
		}
		if ok, reason := r.Ready(); !ok {
			t.Errorf("the leader is not ready: %s", reason)
		}
	})
}

// A replica that has left has no pending changes. It reports that it has left, after a restart too.
func TestLeftReplicaSaysSo(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, nil)
		c.checkSameState()
		leaves := c.follower()
		i := c.index(leaves)
		if err := leaves.Leave(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		left := c.reopen(i)
		check := func() {
			t.Helper()
			if s := left.Status(t.Context()); s.Registry.Pending != 0 ||
				!strings.Contains(s.Reason, "has left its cluster") {
				t.Errorf("%d changes pending, not ready because it %q", s.Registry.Pending, s.Reason)
			}
			if err := left.refusesNsqds(); !errors.Is(err, api.ErrLeft) {
				t.Errorf("it refuses nsqds because of %v", err)
			}
		}
		check()
		c.stop(i)
		c.alter = func(_ int, cfg *Config) { cfg.BootstrapExpect, cfg.Gossip.Join = 1, nil }
		left = c.start(i)
		check()
	})
}
