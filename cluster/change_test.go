package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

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

// A call whose context is canceled returns immediately, even though the disk hangs.
func TestCanceledCallsDoNotWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s := session(t, r, 1)
		awaitApplied(t, r)
		disk.hang()
		register(t, s, "topic", "")

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		start := time.Now()
		if err := r.Change(ctx, fsm.CreateTopic("other")); !errors.Is(err, api.ErrNotCommitted) {
			t.Errorf("Change: %v, want ErrNotCommitted", err)
		}
		if _, err := r.Read(ctx, ""); err != nil {
			t.Errorf("Read: %v", err)
		}
		if _, _, err := r.Fingerprint(ctx, r.registry.Head().Index()+2); !errors.Is(err, api.ErrNotReached) {
			t.Errorf("Fingerprint: %v, want ErrNotReached", err)
		}
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the calls have waited %s", waited)
		}
		disk.repair()
		awaitContents(t, r, "other(true)[] topic(true)[] ")
	})
}

// A change that needs a newer log format is rejected until the leader has put that format in force.
func TestChangeNeedsItsFormat(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newUnformedCluster(t, 3, nil)
		drain := fsm.Drain("nsqd:4151", "")
		refused(t, c.replicas[0].Change(t.Context(), drain), api.ErrRefused, "upgrade every replica first")
		for _, r := range c.replicas {
			awaitFormat(t, r)
			if s := r.Status(t.Context()); s.Registry.EntryFormat != duties.KnownFormat {
				t.Errorf("%s reports format %d", s.Name, s.Registry.EntryFormat)
			}
		}
		if err := c.leader().Change(t.Context(), drain); !errors.Is(err, fsm.ErrNodeUnknown) {
			t.Errorf("a drain afterwards: %v", err)
		}
		for _, m := range c.leader().Status(t.Context()).Members {
			if m.EntryFormat != duties.KnownFormat {
				t.Errorf("%s supports format %d", m.Name, m.EntryFormat)
			}
		}
	})
}
