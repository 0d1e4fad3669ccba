package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestTombstoneIsClearedAfterItsLifetime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.TombstoneLifetime = 200 * time.Millisecond
		r := openReady(t, cfg)
		s := session(t, r, 1)
		register(t, s, "topic", "")
		for round := range 2 {
			start := time.Now()
			change(t, r, fsm.Tombstone("topic", "nsqd-1:4151"))
			if now := read(t, r); lists(now, "topic", 1) && time.Since(start) < cfg.TombstoneLifetime {
				t.Fatal("listed in spite of its tombstone")
			}
			eventually.True(t, eventually.Soon, "cleared", func() error {
				if !lists(read(t, r), "topic", 1) {
					return errors.New("still hidden")
				}
				return nil
			})
			if after := time.Since(start); after < cfg.TombstoneLifetime {
				t.Errorf("round %d: cleared after %s", round, after)
			}
		}
		if got := read(t, r).Counts().Tombstones; got != 0 {
			t.Errorf("%d tombstones are left", got)
		}
	})
}

func TestTombstone(t *testing.T) {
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

// The lifetime may be 0. The producer is then listed again at once, as with nsqlookupd.
func TestTombstoneWithoutLifetime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.TombstoneLifetime = 0
		r := openReady(t, cfg)
		register(t, session(t, r, 1), "topic", "")
		change(t, r, fsm.Tombstone("topic", "nsqd-1:4151"))
		eventually.True(t, eventually.Soon, "cleared", func() error {
			if n := read(t, r).Counts().Tombstones; n > 0 {
				return fmt.Errorf("%d tombstones", n)
			}
			return nil
		})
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
