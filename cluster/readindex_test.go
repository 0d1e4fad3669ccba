package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func exists(s *fsm.State, topic string) bool {
	_, ok := s.Lookup(topic)
	return ok
}

// newClusterOfTwoLeaders returns three replicas. If the first one leads and is cut off, it takes itself for the leader
// long after the others have elected a new one.
func newClusterOfTwoLeaders(t *testing.T) *testCluster {
	t.Helper()
	return newTestCluster(t, 3, func(i int, cfg *Config) {
		cfg.RaftTimeout = 400 * time.Millisecond
		if i == 0 {
			cfg.RaftTimeout = 2 * time.Second
		}
	})
}

// cutOffLeader makes the first replica the leader, cuts it off, and waits until there is another leader.
func (c *testCluster) cutOffLeader() (old, leader *Replica) {
	c.t.Helper()
	old = c.replicas[0]
	eventually.True(c.t, 2*eventually.Soon, "the first replica leads", func() error {
		_, err := c.leader().leader.Transfer(c.t.Context(), old.Name())
		if _, established := old.leadership.Term().Established(); err == nil && !established {
			err = errors.New("it has committed nothing in its term yet")
		}
		return err
	})
	c.cutOff(old)
	return old, c.leader(c.replicas[1:]...)
}

// A leader that is cut off takes itself for the leader for a while. Its local reads are old. Linearizable reads fail
// until the partition has healed.
func TestFreshReadAtALeaderOfOld(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newClusterOfTwoLeaders(t)
		change(t, c.leader(), fsm.CreateTopic("before"))
		var old *Replica
		tries := 0
		eventually.True(t, 4*eventually.Soon, "reads at a leader of old", func() error {
			c.heal()
			c.checkSameState()
			var leader *Replica
			old, leader = c.cutOffLeader()
			tries++
			topic := fmt.Sprintf("after-%d", tries)
			change(t, leader, fsm.CreateTopic(topic))
			s, err := old.reads.ReadFresh(t.Context(), consistency.Leader, "")
			if !old.leadership.Term().Own || err != nil {
				return fmt.Errorf("it has noticed before it was asked: %w", err)
			}
			if exists(s, topic) || !exists(s, "before") {
				t.Errorf("a read of the leader's state, at one that takes itself for the leader: %v", err)
			}
			if s, err := old.reads.ReadFresh(t.Context(), consistency.Linearizable, ""); err == nil {
				t.Errorf("a replica that is cut off answered a linearizable read, with %q %v", topic, exists(s, topic))
			} else if !errors.Is(err, api.ErrNotConfirmed) && !errors.Is(err, api.ErrNoLeader) {
				t.Errorf("error %v", err)
			}
			change(t, leader, fsm.CreateTopic("after"))
			return nil
		})
		c.heal()
		eventually.True(t, 2*eventually.Soon, "the read goes on after the cut", func() error {
			s, err := old.reads.ReadFresh(t.Context(), consistency.Linearizable, "")
			if err == nil && !exists(s, "after") {
				t.Fatal("it does not see what was committed before")
			}
			return err
		})
	})
}
