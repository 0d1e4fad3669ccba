package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// endFacts returns the present state of the replica.
func TestEndFacts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var wasPaused atomic.Bool
		c := newTestCluster(t, 3, func(_ int, cfg *Config) {
			cfg.Paused = func(since time.Time) bool {
				return wasPaused.Load() && time.Since(since) >= journal.RecentContact(cfg.RaftTimeout)
			}
		})
		r := c.follower()
		eventually.True(t, eventually.Soon, "a healthy follower", func() error {
			if f := r.endings.facts(); f.Leads || !f.Leader || f.Contact <= 0 || f.Contact > f.Recent ||
				f.Isolated || f.Leaving || f.Lost || f.Unready || f.Paused {
				return fmt.Errorf("%+v", f)
			}
			return nil
		})
		if f := c.leader().endings.facts(); !f.Leads {
			t.Errorf("the leader: %+v", f)
		}
		r.dispatcher.diverges.Store(true)
		if r.endings.facts().Unready {
			t.Error("no load balancer was told that it is not ready")
		}
		if ok, _ := r.Ready(); ok || !r.endings.facts().Unready {
			t.Error("load balancers close its connections from now on")
		}
		wasPaused.Store(true)
		r.reads.Isolated.Store(true)
		r.self.left.Store(true)
		r.journal.SetLost(true)
		if f := r.endings.facts(); !f.Isolated || !f.Leaving || !f.Lost || !f.Paused {
			t.Errorf("%+v", f)
		}
		r.self.left.Store(false)
	})
}

// A replica that was removed from its cluster counts as leaving, even if it was not told to leave.
func TestEndFactsOfOneThatIsOut(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		r := c.leader()
		if r.endings.facts().Leaving {
			t.Error("it is leaving from the beginning")
		}
		if err := r.raft.RemoveServer(raft.ServerID(r.ID()), 0, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "it is out", func() error {
			if !r.servers.Removed() {
				return errors.New("it is not")
			}
			return nil
		})
		if f := r.endings.facts(); !f.Leaving {
			t.Errorf("%+v", f)
		}
	})
}

// If the process was suspended while a CloseSession waited in the journal, the session is detached instead.
func TestJournalKnowsOfPauses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		mark := time.Now()
		cfg := testConfig(t)
		cfg.Paused = func(since time.Time) bool { return since.Equal(mark) }
		late := openReady(t, cfg).journal.LateClose
		if !late.Paused(mark) || late.Paused(mark.Add(1)) || late.After != journal.CloseAge {
			t.Errorf("a close may wait for %s, a pause is seen: %v", late.After, late.Paused(mark))
		}
	})
}
