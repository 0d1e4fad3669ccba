package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// Without a window, OK means that the change is committed and applied, and no read waits.
func TestWindowOfNone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Limits.RegisterWindow = 0
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		disk.slow(2 * time.Millisecond)
		s := session(t, r, 1)
		for i := range 30 {
			topic := fmt.Sprintf("topic-%d", i)
			register(t, s, topic, "channel")
			if !lists(r.registry.State(), topic, 1) {
				t.Fatalf("%s: OK came before the commit", topic)
			}
			if pending, err := s.Unregister(topic, ""); pending || err != nil {
				t.Fatal(pending, err)
			}
			if lists(r.registry.State(), topic, 1) {
				t.Fatalf("%s: OK came before the commit", topic)
			}
		}
	})
}

// With a window of N, N changes are answered OK before anything is committed. The next one waits.
func TestWindowOfSome(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const window = 5
		cfg := testConfig(t)
		cfg.Limits.RegisterWindow = window
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s, other := session(t, r, 1), session(t, r, 2)
		awaitApplied(t, r)
		disk.hang()
		for i := range window {
			register(t, s, fmt.Sprintf("topic-%d", i), "")
		}
		over := make(chan error)
		go func() {
			pending, err := s.Register("over", "")
			if pending {
				err = errors.New("pending")
			}
			over <- err
		}()
		select {
		case err := <-over:
			t.Fatalf("answered beyond the window: %v", err)
		case <-time.After(50 * time.Millisecond):
		}
		register(t, other, "other", "") // the window is each session's own
		disk.repair()
		if err := <-over; err != nil {
			t.Fatal(err)
		}
		if !lists(read(t, r), "over", 1) {
			t.Error("registered, but not listed")
		}
		eventually.True(t, eventually.Soon, "nothing counts as pending", func() error {
			if n := s.Unapplied(); n != 0 {
				return fmt.Errorf("%d changes do", n)
			}
			return nil
		})
	})
}

// A change that takes longer than the commit timeout is pending. No read waits for it, because it was not answered OK,
// but it is applied later.
func TestPending(t *testing.T) {
	for _, window := range []int{0, 3} {
		runInBubble(t, fmt.Sprint(window), func(t *testing.T) {
			cfg := testConfig(t)
			cfg.Limits.RegisterWindow = window
			cfg.CommitTimeout = 30 * time.Millisecond
			disk := withDisk(t, &cfg)
			r := openReady(t, cfg)
			s := session(t, r, 1)
			awaitApplied(t, r)
			disk.hang()
			for i := range window {
				register(t, s, fmt.Sprintf("early-%d", i), "")
			}
			acked := r.journal.Acked.Load()
			for i := range 3 {
				if pending, err := s.Register(fmt.Sprintf("late-%d", i), ""); !pending || err != nil {
					t.Fatalf("pending %v, error %v", pending, err)
				}
			}
			if pending, err := s.Unregister("late-1", ""); !pending || err != nil {
				t.Fatalf("pending %v, error %v", pending, err)
			}
			if now := r.journal.Acked.Load(); now != acked {
				t.Errorf("change %d counts as acknowledged, want %d: a read would wait for it", now, acked)
			}
			disk.repair()
			eventually.True(t, eventually.Soon, "what was pending", func() error {
				now := read(t, r)
				if !lists(now, "late-0", 1) || lists(now, "late-1", 1) || !lists(now, "late-2", 1) {
					return errors.New("not there")
				}
				return nil
			})

			eventually.True(t, eventually.Soon, "OK again", func() error {
				if pending, err := s.Register("again", ""); pending || err != nil {
					return fmt.Errorf("pending %v, error %v", pending, err)
				}
				return nil
			})
		})
	}
}

// A text that is too long for the log must not block the changes of other clients.
func TestOversizedChangeIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		info := nsqd(1)
		info.Hostname = string(make([]byte, journal.MaxChangeBytes+1))
		if _, err := r.OpenSession(info, func() {}); !errors.Is(err, api.ErrTooLarge) {
			t.Errorf("error %v, want ErrTooLarge", err)
		}
		info.Hostname = string(make([]byte, journal.MaxChangeBytes-1024))
		if _, err := r.OpenSession(info, func() {}); err != nil {
			t.Error(err)
		}
		register(t, session(t, r, 2), "topic", "")
		awaitApplied(t, r)
		if !lists(read(t, r), "topic", 2) {
			t.Error("the next change does not arrive")
		}
	})
}
