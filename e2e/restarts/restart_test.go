package restarts

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestRestart restarts a replica while an nsqd is connected. No lookup may miss the producer.
func TestRestart(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	t.Run("nsqd returns", func(t *testing.T) {
		t.Parallel()
		for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
			t.Run(sig.String(), func(t *testing.T) { testReturns(t, sig) })
		}
	})
	t.Run("nsqd stays away", func(t *testing.T) {
		t.Parallel()
		testStaysAway(t)
	})
}

func testReturns(t *testing.T, sig syscall.Signal) {
	l := harness.StartRaftlookupd(t)
	before := harness.MustConnect(t, l, "nsqd-r", "t1 c1", "t2")
	if err := l.Post("/topic/tombstone?topic=t2&node=nsqd-r:4151"); err != nil {
		t.Fatal(err)
	}
	l.Stop(t, sig)
	if closed, err := before.WaitClosed(harness.CloseTimeout); !closed {
		t.Errorf("the connection is open, %v", err)
	}
	l.Start(t)
	all := func() error {
		return errors.Join(hasTopics(l, "t1", "t2"), l.HasProducers("t1", "nsqd-r:4150"), l.HasNodes("nsqd-r:4150"))
	}
	if err := errors.Join(all(), l.HasProducers("t2")); err != nil {
		t.Fatalf("right after the start: %v", err)
	}
	after := harness.MustConnect(t, l, "nsqd-r", "t1 c1", "t2")
	if err := all(); err != nil {
		t.Errorf("after REGISTER: %v", err)
	}
	if err := errors.Join(after.ExpectOK("PING"), all()); err != nil {
		t.Errorf("after PING: %v", err)
	}
	if a, err := l.Lookup("t1"); err != nil || a.Producers[0].RemoteAddress != after.LocalAddr().String() {
		t.Errorf("listed %+v, %v; want the new connection", a.Producers, err)
	}
	// The old connection's session must not outlive the new one.
	after.Close()
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(l.HasProducers("t1"), l.HasNodes(), l.HasForgotten("nsqd-r:4150"), hasTopics(l, "t1", "t2"))
	})
}

func hasTopics(l *harness.Lookupd, want ...string) error {
	got, err := l.Topics()
	if err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("topics are %v, want %v", got, want)
	}
	return err
}

func testStaysAway(t *testing.T) {
	const grace = 3 * time.Second
	l := harness.StartRaftlookupd(t, "-replica-grace", grace.String(), "-isolation-timeout", "1s")
	harness.MustConnect(t, l, "nsqd-r", "t1 c1")
	l.Stop(t, syscall.SIGTERM)
	started := time.Now()
	l.Start(t)
	// The grace period starts when the replica becomes leader, so it cannot end before this.
	harness.Throughout(t, time.Until(started.Add(grace)), func() error {
		if err := l.HasProducers("t1", "nsqd-r:4150"); err != nil && time.Since(started) < grace {
			return err
		}
		return nil
	})
	harness.Eventually(t, harness.Timeout, func() error { return errors.Join(l.HasProducers("t1"), l.HasNodes()) })
	if err := hasTopics(l, "t1"); err != nil {
		t.Error(err)
	}
}

// nsqdPing is nsqd's fixed PING interval (nsqio/nsq, nsqd/lookup.go).
const nsqdPing = 15 * time.Second

// TestRestartUnderNsqd is TestRestart with a real nsqd, which takes longer to reconnect.
func TestRestartUnderNsqd(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	if testing.Short() {
		t.Skip("waits for an nsqd's PING")
	}
	t.Parallel()
	l := harness.StartRaftlookupd(t, "-log-level", "warn")
	n := harness.StartNsqd(t, l)
	if err := n.Post("/topic/create?topic=kept", ""); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return l.HasProducers("kept", n.TCP) })
	first, err := l.Lookup("kept")
	if err != nil {
		t.Fatal(err)
	}
	if code := l.Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d", code)
	}
	l.Start(t)
	// The first PING finds the connection closed, and only the second one reconnects.
	harness.Eventually(t, 2*nsqdPing+harness.Timeout, func() error {
		a, err := l.Lookup("kept")
		if err != nil || len(a.Producers) != 1 || a.Producers[0].Key() != n.TCP {
			t.Fatalf("a gap: listed %+v, %v", a.Producers, err)
		}
		if a.Producers[0].RemoteAddress == first.Producers[0].RemoteAddress {
			return errors.New("nsqd has not returned")
		}
		return nil
	})
	if code := n.Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code of nsqd %d", code)
	}
	harness.Eventually(t, harness.Timeout, func() error { return errors.Join(l.HasProducers("kept"), l.HasNodes()) })
}
