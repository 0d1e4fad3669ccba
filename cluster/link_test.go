package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/simnet"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// Replicas form a cluster over long links, and each of them knows how long these are.
func TestClusterOverLongLinks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const oneWay = 150 * time.Millisecond
		worldOf(t).SetNormal(simnet.Link{Delay: oneWay})
		c := newTestCluster(t, 3, func(_ int, cfg *Config) { cfg.RaftTimeout = time.Second })
		register(t, session(t, c.replicas[0], 1), "topic", "")
		c.checkSameState()
		for _, r := range c.replicas {
			eventually.True(t, eventually.Soon, "the round trips are known", func() error {
				for id, seen := range r.detector.Survey(t.Context()) {
					if is := r.peers.RoundTrip(id); id != r.ID() && is < 2*oneWay {
						return fmt.Errorf("that to %s (%s) is %s", r.directory.NameOf(id), seen.Health, is)
					}
				}
				return nil
			})
		}
	})
}
