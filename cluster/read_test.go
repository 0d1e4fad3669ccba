package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// A client reads its changes as soon as they are answered OK, even with a slow disk.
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
			awaitApplied(t, r) // else the end would be in one entry with that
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

// A read waits for acknowledged changes for 250 ms at most, and then returns the present state.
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

func TestReadEndsWithItsWait(t *testing.T) {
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

// After a restart the entries of the log are not committed yet. Reads fail until they are applied.
func TestNotReadyBeforeItHasCaughtUpAgain(t *testing.T) {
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
