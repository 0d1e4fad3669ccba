package restarts

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const (
	registrations = 10_000
	// These are the windows without -register-window. An nsqd has the first until it sends a PING.
	firstWindow   = 4096
	defaultWindow = 256
)

func topicNumber(i int) string { return fmt.Sprintf("topic-%05d", i) }

// TestKillInTheMiddleOfRegisters kills a single replica with SIGKILL while an nsqd is registering
// topics, and checks what survives the restart.
func TestKillInTheMiddleOfRegisters(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	for name, c := range map[string]struct {
		flags  []string
		pings  bool
		window int
	}{
		"window 0":      {flags: []string{"-register-window", "0"}},
		"starting nsqd": {window: firstWindow},
		"running nsqd":  {pings: true, window: defaultWindow},
	} {
		t.Run(name, func(t *testing.T) {
			l := harness.StartRaftlookupd(t, append([]string{"-log-level", "warn"}, c.flags...)...)
			responded := registerUntilKilled(t, l, c.pings)
			l.Start(t)
			if kept := keptInOrder(t, l); kept < responded-c.window {
				t.Errorf("%d topics were acknowledged and %d remain: lost more than the window of %d",
					responded, kept, c.window)
			}
			if c.pings {
				registerAgain(t, l)
			}
		})
	}
}

// On a slow disk the replica is killed after registerAfter, however far the nsqd has got, so that
// the disk's speed cannot fail the test. Even a slow disk manages minResponses REGISTERs in that
// time.
const (
	registerAfter = 15 * time.Second
	minResponses  = 200
)

// registerUntilKilled registers topics one at a time, as nsqd does, and kills the replica after
// half of them. It returns the number that were acknowledged.
func registerUntilKilled(t *testing.T, l *harness.Lookupd, pingsFirst bool) int {
	t.Helper()
	const enough = registrations / 2
	c := harness.MustConnect(t, l, "nsqd-killed")
	if pingsFirst {
		if err := c.ExpectOK("PING"); err != nil {
			t.Fatal(err)
		}
	}
	var responded atomic.Int64
	ended := make(chan error, 1)
	go func() {
		for i := range registrations {
			if err := c.ExpectOK("REGISTER " + topicNumber(i)); err != nil {
				ended <- err
				return
			}
			responded.Add(1)
		}
		ended <- nil
	}()
	err := harness.Poll(registerAfter, func() error {
		if n := int(responded.Load()); n < enough {
			return fmt.Errorf("%d of %d REGISTERs answered", n, enough)
		}
		return nil
	})
	if err != nil {
		t.Log(err)
	}
	l.Kill()
	if err := <-ended; err == nil {
		t.Fatal("all REGISTERs were acknowledged before the kill")
	}
	t.Logf("%d REGISTERs answered before the kill", responded.Load())
	if responded.Load() < minResponses {
		t.Fatalf("too few REGISTERs before the kill; want %d", minResponses)
	}
	return int(responded.Load())
}

// keptInOrder returns the number of topics. They must be a prefix of those sent, because losing one
// change must also lose all later ones.
func keptInOrder(t *testing.T, l *harness.Lookupd) int {
	t.Helper()
	topics, err := l.Topics()
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(topics)
	for i, topic := range topics {
		if topic != topicNumber(i) {
			t.Fatalf("topic %d of %d is %s, so an earlier topic is missing", i, len(topics), topic)
		}
	}
	t.Logf("%d topics after the restart", len(topics))
	return len(topics)
}

// registerAgain registers all topics again, as nsqd does after reconnecting.
func registerAgain(t *testing.T, l *harness.Lookupd) {
	t.Helper()
	c := harness.MustConnect(t, l, "nsqd-killed")
	for i := range registrations {
		if err := c.ExpectOK("REGISTER " + topicNumber(i)); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.ExpectOK("PING"); err != nil {
		t.Fatal(err)
	}
	if n := keptInOrder(t, l); n != registrations {
		t.Errorf("%d topics, want %d", n, registrations)
	}
	nodes, err := l.Nodes()
	if err != nil || len(nodes) != 1 || len(nodes[0].Topics) != registrations {
		t.Errorf("%d nodes, %v; want one with %d topics", len(nodes), err, registrations)
	}
	last := topicNumber(registrations - 1)
	for _, topic := range []string{topicNumber(0), last} {
		if err := l.HasProducers(topic, "nsqd-killed:4150"); err != nil {
			t.Error(err)
		}
	}
}
