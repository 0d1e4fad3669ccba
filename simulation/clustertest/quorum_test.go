package clustertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// After the isolation timeout without a leader, a replica with a partial view is not ready and
// disconnects its nsqds. It serves those that return.
func TestIsolation(t *testing.T) {
	simulate(t, func(w *world) {
		const timeout = 2 * time.Second
		c := w.startCluster(2, fmt.Sprint("-isolation-timeout=", timeout))
		r := c[0]
		s := w.connect(r, 1, "REGISTER topic")
		time.Sleep(timeout) // Until a replica has noticed its leader, the time before the election still counts.
		w.Partition(r)
		time.Sleep(timeout * 3 / 4)
		if s.Disconnected() {
			w.Errorf("the nsqd was disconnected before the timeout")
		}
		w.awaitStatus(r, "isolated", func(s api.Status) bool {
			return !s.Ready && strings.Contains(s.Reason, "does not see all nsqds")
		})
		w.Await("the nsqd is disconnected", func() error {
			if !s.Disconnected() {
				return errors.New("it is not")
			}
			return nil
		})
		w.checkListed(r, "topic", 1, true)
		w.connect(r, 1, "REGISTER topic", "REGISTER new")
		w.checkListed(r, "new", 1, true)
		w.Heal()
		w.awaitListed(c, "new", 1, true)
	})
}

var withOverlay = []string{overlayFlag, "-register-window=2"}

// servesOverlay reports whether the replica's reads include uncommitted changes.
func (w *world) servesOverlay(r replica) bool {
	response, err := r.Get("/topics")
	w.Must(err)
	return response.Header.Get("X-Raftlookup-Overlay") != ""
}

// awaitEndOfOverlay waits until the replicas agree again. It calls check all along.
func (w *world) awaitEndOfOverlay(c cluster, r replica, check func()) {
	w.Await("the overlay ends", func() error {
		check()
		if w.servesOverlay(r) {
			return errors.New("it is on")
		}
		return nil
	})
	check()
	w.agree(c)
	check()
}

// With -without-quorum=overlay, the last of three replicas keeps working as nsqlookupd would, although
// its nsqds know no other. Its reads always include what it has acknowledged, and the other replicas get
// those changes when they return.
func TestLastReplicaWithOverlay(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, append([]string{"-isolation-timeout=3s"}, withOverlay...)...)
		last := c[2]
		w.connect(last, 1, "REGISTER old channel")
		w.agree(c)
		if w.servesOverlay(last) || w.status(last).Registry.Overlay {
			w.Fatalf("there is an overlay despite a quorum")
		}
		c[0].Kill()
		c[1].Kill()
		early := w.connect(last, 2, "REGISTER new channel")
		w.checkListed(last, "new", 2, true)
		w.checkListed(last, "old", 1, true)

		time.Sleep(5 * time.Second) // That is longer than the isolation timeout.
		if ready, err := last.Get("/readyz?verbose"); err != nil || !strings.Contains(string(ready.Body), "no quorum") {
			w.Errorf("/readyz responds with %q, error %v", ready.Body, err)
		}
		w.connect(last, 3)
		if s := w.status(last); !s.Registry.Overlay || s.Reason != "" || s.Registry.Pending == 0 {
			w.Errorf("status %+v", s)
		}
		for _, level := range []string{"leader", "linearizable"} {
			_, err := topicsAt(last, level)
			w.checkError(err, "NO_LEADER")
		}
		for i := range 10 { // That is more than the window. It also shows that the nsqd is still connected.
			w.send(early, fmt.Sprintf("REGISTER more-%d channel", i))
		}
		check := func() {
			w.checkListed(last, "old", 1, true)
			w.checkListed(last, "new", 2, true)
			w.checkListed(last, "more-9", 2, true)
		}
		check()
		w.Must(c[0].Start())
		w.Must(c[1].Start())
		w.awaitEndOfOverlay(c, last, check)
	})
}

// A busy cluster has a quorum, so its replicas do not switch to the view. Their lookups still list what
// they have acknowledged, without waiting for the commit.
func TestBusyClusterDoesNotUseTheView(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		r := follower(c)
		nsqd := w.connect(r, 1)
		other := w.connect(c.AwaitLeader(), 2)
		w.agree(c)
		w.Net.SetLink(r.Machine, c.AwaitLeader().Machine, simnet.Link{Delay: 90 * time.Millisecond})
		w.Go(func(ctx context.Context) {
			for i := 0; await.Sleep(ctx, 20*time.Millisecond); i++ {
				_ = other.Command(fmt.Sprint("REGISTER other-", i))
			}
		})
		time.Sleep(time.Second)
		for i := range 10 {
			topic := fmt.Sprint("topic-", i)
			w.send(nsqd, "REGISTER "+topic)
			began := time.Now()
			w.checkListed(r, topic, 1, true)
			if took := time.Since(began); took > 50*time.Millisecond {
				w.Errorf("the lookup took %s", took)
			}
			if w.status(r).Registry.Overlay {
				w.Fatalf("the replica uses its view despite a quorum")
			}
		}
	})
}

// A replica is cut off for longer than the grace period, so the others drop its nsqds. It lists them
// throughout, and after the partition the others do too.
func TestLongPartitionWithOverlay(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, append(withOverlay, shortGrace...)...)
		far := follower(c)
		w.connect(far, 1, "REGISTER old channel")
		w.agree(c)
		w.Partition(far)
		w.connect(far, 2, "REGISTER new channel")
		check := func() {
			w.checkListed(far, "old", 1, true)
			w.checkListed(far, "new", 2, true)
		}
		w.Await("the others drop the nsqd", func() error {
			check()
			for _, r := range c.Without(far) {
				if w.lists(r, "old", 1) {
					return fmt.Errorf("%s lists it", r)
				}
			}
			return nil
		})
		w.Heal()
		w.awaitEndOfOverlay(c, far, check)
	})
}

func TestSlowCommitsAreNotReportedAsFailing(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(2, "-raft-timeout=10s")
		r := follower(c)
		w.Net.SetLink(c[0].Machine, c[1].Machine, simnet.Link{Delay: time.Second})
		s := w.connect(r, 1)
		topics := 0
		w.AwaitWithin(time.Minute, "the finding says that commits are slow", func() error {
			topics++
			w.send(s, fmt.Sprint("REGISTER t", topics))
			if found := fmt.Sprint(w.status(r).Findings); !strings.Contains(found, "commits slowly") {
				return fmt.Errorf("the findings are %s", found)
			}
			return nil
		})
		w.Heal()
	})
}
