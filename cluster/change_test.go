package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// change makes a change. It tries again during an election, as a user of nsqadmin would. So the first attempt of a
// deletion may have succeeded.
func change(t testing.TB, r *Replica, c fsm.Change) {
	t.Helper()
	again := false
	eventually.True(t, eventually.Soon, "a change", func() error {
		err := r.Change(context.Background(), c)
		if errors.Is(err, api.ErrNoLeader) || errors.Is(err, api.ErrNotCommitted) {
			again = true
			return err
		}
		if err != nil && !(again && errors.Is(err, fsm.ErrChannelNotFound)) {
			t.Fatal(err)
		}
		return nil
	})
}

func TestChangeIsAppliedWhenItReturns(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		change(t, r, fsm.CreateTopic("topic"))
		if got := string(r.registry.State().Topics()); got != `{"topics":["topic"]}` {
			t.Errorf("topics %s", got)
		}
		if err := r.Change(context.Background(), fsm.DeleteChannel("topic", "none")); !errors.Is(err,
			fsm.ErrChannelNotFound) {
			t.Errorf("error %v, want the registry's own", err)
		}
		change(t, r, fsm.DeleteTopic("topic"))
		if got := string(read(t, r).Topics()); got != `{"topics":[]}` {
			t.Errorf("topics %s", got)
		}
	})
}

func TestChangeThatIsNotCommittedInTime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		awaitApplied(t, r)
		disk.hang()
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if err := r.Change(ctx, fsm.CreateTopic("topic")); !errors.Is(err, api.ErrNotCommitted) {
			t.Errorf("error %v, want ErrNotCommitted", err)
		}
		start := time.Now()
		if err := r.Change(context.Background(), fsm.CreateTopic("other")); !errors.Is(err, api.ErrNotCommitted) {
			t.Errorf("error %v, want ErrNotCommitted", err)
		}
		if waited := time.Since(start); waited < changeWait || waited > changeWait+eventually.Soon {
			t.Errorf("waited %s, want %s", waited, changeWait)
		}
		disk.repair()
		eventually.True(t, eventually.Soon, "both changes", func() error {
			if got := string(read(t, r).Topics()); got != `{"topics":["other","topic"]}` {
				return errors.New(got)
			}
			return nil
		})
	})
}

// A change that will be committed is answered OK, though the disk takes longer for it than a change usually may.
func TestChangeOnASlowDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		awaitApplied(t, r)
		disk.slow(changeWait + time.Second)
		if err := r.Change(context.Background(), fsm.CreateTopic("topic")); err != nil {
			t.Error(err)
		}
	})
}

func TestChangeWithoutALeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		if err := r.raft.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if err := r.Change(ctx, fsm.CreateTopic("topic")); !errors.Is(err, api.ErrNoLeader) {
			t.Errorf("error %v, want ErrNoLeader", err)
		}
		if ok, reason := r.Ready(); ok || reason != "is stopping" {
			t.Errorf("ready %v, reason %q", ok, reason)
		}
	})
}

// If the disk refuses writes for a while, changes are only delayed.
func TestLogThatFailsForAWhile(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s := session(t, r, 1)
		awaitApplied(t, r)
		disk.fail(errors.New("input/output error"))
		register(t, s, "topic", "")
		done := make(chan error)
		go func() { done <- r.Change(context.Background(), fsm.CreateTopic("other")) }()
		eventually.True(t, eventually.Soon, "no leader", func() error {
			if r.leadership.Term().Own {
				return errors.New("still leads")
			}
			return nil
		})
		disk.repair()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if !lists(read(t, r), "topic", 1) {
			t.Error("the registration is missing")
		}
		awaitApplied(t, r)
		if got := read(t, r).Counts(); got.Topics != 2 || got.Sessions != 1 {
			t.Errorf("registry has %+v", got)
		}
	})
}
