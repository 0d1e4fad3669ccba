package cluster

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// patient makes the followers wait for minutes until they miss the leader's heartbeats.
func (c *testCluster) patient(followers ...*Replica) {
	c.t.Helper()
	for _, r := range followers {
		cfg := r.raft.ReloadableConfig()
		cfg.HeartbeatTimeout, cfg.ElectionTimeout = 10*time.Minute, 10*time.Minute
		if err := r.raft.ReloadConfig(cfg); err != nil {
			c.t.Fatal(err)
		}
	}
}

// When the process of the leader ends, the others elect a leader without waiting for its heartbeats.
func TestProcessOfTheLeaderEnds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader := c.leader()
		var others []*Replica
		for _, r := range c.replicas {
			if r != leader {
				others = append(others, r)
			}
		}
		c.patient(others...)
		leader.port.Close()
		next := c.leader(others...)
		change(t, next, fsm.CreateTopic("after"))
	})
}

// Connections end for other reasons too. Then the leader stays. On a busy machine there may be an
// election; then the next leader is tried.
func TestConnectionWithTheLeaderEnds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader := c.leader()
		term := leader.raft.CurrentTerm()
		for _, r := range c.replicas {
			r.succession.Ended(leader.ID())
			time.Sleep(time.Second)
			change(t, r, fsm.CreateTopic("t"))
		}
		if leader.raft.CurrentTerm() != term {
			t.Error("the end of a connection has caused an election")
		}
	})
}
