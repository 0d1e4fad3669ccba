package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestTombstoneTimes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		register(t, session(t, r, 1), "topic", "")
		before := time.Now()
		change(t, r, fsm.Tombstone("topic", "nsqd-1:4151"))
		found := 0
		r.registry.State().Tombstones(func(e fsm.Event) bool {
			found++
			if at, until := r.Tombstone(e.ID); at.Before(before) || at.After(time.Now()) ||
				until.Sub(at) != r.cfg.TombstoneLifetime {
				t.Errorf("tombstoned at %s", at)
			}
			return true
		})
		if unknown, _ := r.Tombstone(1 << 40); found != 1 || !unknown.IsZero() {
			t.Errorf("%d tombstones", found)
		}
	})
}

// After a restart a tombstone lasts for a whole lifetime again, whether it comes from the log or from a snapshot.
func TestTombstoneAfterARestart(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		runInBubble(t, fmt.Sprintf("snapshot=%v", snapshot), func(t *testing.T) {
			cfg := testConfig(t)
			first := openReady(t, cfg)
			register(t, session(t, first, 1), "topic", "")
			change(t, first, fsm.Tombstone("topic", "nsqd-1:4151"))
			if snapshot {
				compact(t, first)
			}
			mustClose(t, first)
			cfg.TombstoneLifetime = 150 * time.Millisecond
			start := time.Now()
			r := openReady(t, cfg)
			eventually.True(t, eventually.Soon, "cleared", func() error {
				if !lists(read(t, r), "topic", 1) {
					return errors.New("still hidden")
				}
				return nil
			})
			if after := time.Since(start); after < cfg.TombstoneLifetime {
				t.Errorf("cleared %s after the start", after)
			}
		})
	}
}

// The leader spreads large commands over several entries, so that none exceeds the size limit.
func TestLongLeaderCommandsAreSplit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.TombstoneLifetime = 100 * time.Millisecond
		r := openReady(t, cfg)
		info := nsqd(1)
		info.BroadcastAddress = strings.Repeat("a", 3000)
		s, err := r.OpenSession(info, func() {})
		if err != nil {
			t.Fatal(err)
		}
		for n := range journal.MaxBatchChanges {
			register(t, s, fmt.Sprintf("topic-%d", n), "")
		}
		change(t, r, fsm.Tombstone(fsm.AllTopics, info.BroadcastAddress+":4151"))
		eventually.True(t, eventually.Soon, "the tombstones end", func() error {
			if n := r.registry.State().Counts().Tombstones; n > 0 {
				return fmt.Errorf("%d are left", n)
			}
			return nil
		})
	})
}

func awaitContents(t *testing.T, r *Replica, want string) {
	t.Helper()
	eventually.True(t, eventually.Soon, "the expected topics and channels", func() error {
		if got := contents(r.registry.State()); got != want {
			return fmt.Errorf("%s has %.200q, want %q", r.Name(), got, want)
		}
		return nil
	})
}

// Ephemeral names that are already in the data path expire after a restart. Durable names and the
// names of connected nsqds stay.
func TestStoredEphemeralNamesExpire(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		dead := session(t, r, 1)
		for n := range 600 { // more than one batch
			register(t, dead, "orders", fmt.Sprintf("tail%d#ephemeral", n))
		}
		register(t, dead, "orders", "billing")
		register(t, dead, "replies#ephemeral", "worker")
		endSession(dead)
		awaitApplied(t, r)
		mustClose(t, r)

		cfg.ReplicaGrace = 200 * time.Millisecond
		cfg.IsolationTimeout = 150 * time.Millisecond
		r = openReady(t, cfg)
		register(t, session(t, r, 2), "orders", "tail7#ephemeral")
		awaitContents(t, r, "orders(true)[billing tail7#ephemeral] ")

		state := r.registry.State()
		if got := state.History(history.Filter{Kind: history.TopicDeleted}); len(got) != 1 ||
			got[0].Caller != "expiry" {
			t.Errorf("history of deleted topics: %+v, want one by expiry", got)
		}
		if format := state.Format(); format > fsm.KindDrain.Format() {
			t.Errorf("format %d is in force, which prevents a rollback to 0.3.0", format)
		}
	})
}
