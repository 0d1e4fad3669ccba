package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// faultyCluster is a testCluster that checks that no acknowledged change is lost when a disk fails.
type faultyCluster struct {
	*testCluster
	acks *ledger
}

// ledger holds the topics that clients have created successfully.
type ledger struct {
	t      *testing.T
	mu     sync.Mutex
	topics []string
}

// Write creates topics at a replica until the context ends.
func (l *ledger) Write(ctx context.Context, r *Replica) {
	for n := 0; ctx.Err() == nil; n++ {
		topic := fmt.Sprintf("%s-%d", r.Name(), n)
		err := r.Change(ctx, fsm.CreateTopic(topic))
		var known *api.Error
		switch {
		case err == nil:
			l.mu.Lock()
			l.topics = append(l.topics, topic)
			l.mu.Unlock()
		case !errors.As(err, &known):
			l.t.Errorf("%s: %v", topic, err)
		}
		await.Sleep(ctx, 100*time.Millisecond)
	}
}

func (l *ledger) length() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.topics)
}

// check reports each acknowledged topic that the state lacks.
func (l *ledger) check(s *fsm.State) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, topic := range l.topics {
		if _, ok := s.Lookup(topic); !ok {
			l.t.Errorf("%s was acknowledged and is missing", topic)
		}
	}
}

// commits waits until the replica commits a change.
func (c *faultyCluster) commits(r *Replica) {
	c.t.Helper()
	topic := "at-" + r.Name()
	eventually.True(c.t, 2*eventually.Soon, r.Name()+" commits", func() error {
		return r.Change(c.t.Context(), fsm.CreateTopic(topic))
	})
	c.acks.mu.Lock()
	defer c.acks.mu.Unlock()
	c.acks.topics = append(c.acks.topics, topic)
}

// survive makes the log of one replica fail while all three accept changes. The replica must end with an error that
// contains all the given words, and the others must go on. After a restart with a working log, no acknowledged change
// may be missing at any replica.
func (c *faultyCluster) survive(sick int, hangs bool, outcome error, says ...string) {
	c.t.Helper()
	r := c.replicas[sick]
	register(c.t, session(c.t, r, 1), "acknowledged", "channel")
	awaitApplied(c.t, r)
	ctx, stop := context.WithCancel(c.t.Context())
	var storm sync.WaitGroup
	for _, r := range c.replicas {
		storm.Go(func() { c.acks.Write(ctx, r) })
	}
	eventually.True(c.t, eventually.Soon, "changes", func() error {
		if n := c.acks.length(); n < 30 {
			return fmt.Errorf("%d", n)
		}
		return nil
	})
	if hangs {
		c.disks[sick].hang()
	} else {
		c.disks[sick].fail(outcome)
	}
	checkFailure(c.t, r, says...)
	if hangs {
		c.cutOff(r) // A process that has exited sends nothing.
	}
	closed := make(chan error, 1)
	go func() { closed <- r.Close() }() // as the daemon does
	for _, o := range c.others(sick) {
		c.commits(o)
	}
	c.disks[sick].fail(outcome)
	stop()
	storm.Wait()
	// Close also writes to the log file, so it may report the injected error.
	if err := <-closed; err != nil && !errors.Is(err, outcome) {
		c.t.Error(err)
	}
	c.heal()
	c.replicas[sick] = nil
	c.start(sick)
	c.ready()
	c.checkSameState()
	for _, r := range c.replicas {
		c.acks.check(r.registry.State())
		if !lists(r.registry.State(), "acknowledged", 1) {
			c.t.Errorf("%s: the registration that was there is missing", r.Name())
		}
	}
}

func checkFailure(t testing.TB, r *Replica, says ...string) {
	t.Helper()
	select {
	case err := <-r.Failed():
		for _, part := range says {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("says %q, without %q", err, part)
			}
		}
	case <-time.After(2 * eventually.Soon):
		t.Fatal("the replica does not say that its log is bad")
	}
}

// A replica whose log fails or hangs ends with an error that says what to do, and the others go on.
// A write that hangs may reach the disk later. When the replica ends, its network is cut too,
// because an ended process sends nothing.
func TestReplicaWithABadLogEnds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := &faultyCluster{newTestCluster(t, 3, nil), &ledger{t: t}}
		const failed, hung = "free up space or replace the disk, then restart", "shutting down so that another replica " +
			"can lead"
		for _, e := range []struct {
			role    string
			outcome error
			hangs   bool
			says    []string
		}{
			{"leader", diskError("write", syscall.EIO), false, []string{"input/output error", failed}},
			{"follower", diskError("fsync", syscall.EIO), false, []string{"input/output error", failed}},
			{"leader", nil, true, []string{"the disk hangs", hung}},
			{"follower", plainraft.ErrInjected, true, []string{"the disk hangs", hung}},
		} {
			t.Logf("%s: %s", e.role, e.says[0])
			c.survive(c.choose(e.role), e.hangs, e.outcome, append(e.says, "log store")...)
		}
	})
}
