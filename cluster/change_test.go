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

func TestChangeTimesOut(t *testing.T) {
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

// A change succeeds even if the disk takes longer to write it than changeWait.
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
