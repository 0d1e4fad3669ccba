package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// A read includes every acknowledged change, even with a slow disk.
func TestReadYourWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		disk.slow(5 * time.Millisecond)
		for i := range 20 {
			topic := fmt.Sprintf("topic-%d", i)
			s := session(t, r, i)
			if n := read(t, r).Counts().Sessions; n != 1 {
				t.Fatalf("round %d: %d sessions after IDENTIFY", i, n)
			}
			register(t, s, topic, "channel")
			if !lists(read(t, r), topic, i) {
				t.Fatalf("round %d: registered, but not listed", i)
			}
			if pending, err := s.Unregister(topic, ""); pending || err != nil {
				t.Fatal(pending, err)
			}
			if lists(read(t, r), topic, i) {
				t.Fatalf("round %d: unregistered, but still listed", i)
			}
			register(t, s, topic, "")
			awaitApplied(t, r) // Otherwise the close would share an entry with the registration.
			endSession(s)
			if s := read(t, r); lists(s, topic, i) || s.Counts().Sessions != 0 {
				t.Fatalf("round %d: closed, but still there", i)
			}
		}
	})
}

func TestReadAfterPing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.InactiveTimeout = 50 * time.Millisecond
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s := session(t, r, 1)
		register(t, s, "topic", "")
		for range 3 {
			eventually.True(t, eventually.Soon, "inactive", func() error {
				if lists(read(t, r), "topic", 1) {
					return errors.New("still listed")
				}
				return nil
			})
			disk.slow(20 * time.Millisecond)
			s.Ping()
			if !lists(read(t, r), "topic", 1) {
				t.Fatal("pinged, but not listed")
			}
			disk.slow(0)
		}
	})
}

// A read waits for acknowledged changes for at most reads.ReadWait, and then returns the current state.
func TestReadGivesUpWaiting(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s := session(t, r, 1)
		awaitApplied(t, r)
		disk.hang()
		register(t, s, "topic", "")
		start := time.Now()
		if lists(read(t, r), "topic", 1) {
			t.Error("listed, though nothing can be committed")
		}
		if waited := time.Since(start); waited != reads.ReadWait {
			t.Errorf("waited %s, want %s", waited, reads.ReadWait)
		}
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		eventually.True(t, eventually.Soon, "a read whose client has left does not wait", func() error {
			start := time.Now()
			_, err := r.Read(ctx, "")
			if took := time.Since(start); err == nil && took >= reads.ReadWait {
				return fmt.Errorf("it took %s", took)
			}
			return err
		})
		disk.repair()
		eventually.True(t, eventually.Soon, "the change", func() error {
			if !lists(read(t, r), "topic", 1) {
				return errors.New("not listed")
			}
			return nil
		})
	})
}

func TestReadWaitsForAcknowledgedChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s := session(t, r, 1)
		for range 10 {
			awaitApplied(t, r)
			disk.hang()
			register(t, s, "topic", "")
			listed := make(chan bool)
			go func() {
				state, err := r.Read(context.Background(), "")
				listed <- err == nil && lists(state, "topic", 1)
			}()
			disk.repair()
			if !<-listed {
				t.Fatal("the read did not wait for the change")
			}
			if _, err := s.Unregister("topic", ""); err != nil {
				t.Fatal(err)
			}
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

// After a restart, the replica does not know which entries are committed. Reads fail until it has applied them.
func TestNotReadyAfterARestartUntilCaughtUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := storagetest.New(t)

		cfg := configAt(t, dir)
		disk := withDisk(t, &cfg)
		disk.hang()
		r := open(t, cfg)
		if _, err := r.Read(context.Background(), ""); !errors.Is(err, api.ErrNotReady) {
			t.Errorf("error %v, want ErrNotReady", err)
		}
		disk.repair()
		waitReady(t, r)
		if !lists(read(t, r), "topic-2", 2) {
			t.Error("the registry is not whole")
		}
	})
}

// newClusterOfTwoLeaders returns three replicas. The first has a long lease, so if it is cut off as the leader, it
// keeps leading long after the others have elected a new one.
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

// A leader that is cut off keeps believing for a while that it leads. It serves stale reads at the leader level, but
// linearizable reads fail until the partition heals.
func TestReadsAtADeposedLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newClusterOfTwoLeaders(t)
		change(t, c.leader(), fsm.CreateTopic("before"))
		var old *Replica
		tries := 0
		eventually.True(t, 4*eventually.Soon, "reads at a deposed leader", func() error {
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
