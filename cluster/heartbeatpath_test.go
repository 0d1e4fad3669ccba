package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/parallel"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// A leader keeps its lease while both followers write entries for longer than -raft-timeout.
func TestHeartbeatsDuringSlowWrites(t *testing.T) {
	parallel.Test(t)
	// A busy machine may stop all replicas for longer than the timeout of other tests.
	c := newFaultyCluster(t, noWriteLimit, func(_ int, cfg *Config) { cfg.RaftTimeout = 1500 * time.Millisecond })
	leader := c.replicas[c.choose("leader")]
	term := leader.raft.CurrentTerm()
	fault, release := hang(lands)
	changed := make(chan error, 1)
	for i, r := range c.replicas {
		if r != leader {
			c.logs[i].SetFault(fault)
		}
	}
	go func() { changed <- leader.Change(t.Context(), fsm.CreateTopic("slow")) }()
	for i, r := range c.replicas {
		if r != leader {
			c.logs[i].Hit(t, 1)
		}
	}
	const answered = 2500 * time.Millisecond // of the 3 s for which heartbeats are answered during one write
	if plainraft.BecomesTrue(answered, func() bool {
		return leader.raft.CurrentTerm() != term || leader.raft.State() != raft.Leader
	}) {
		t.Error("the leader is deposed while its followers write")
	}
	release()
	if err := <-changed; err != nil {
		t.Error(err)
	}
}
