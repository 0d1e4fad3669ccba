package simulation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// connectNsqd connects an nsqd on a new machine to a replica, and sends the given commands.
func connectNsqd(w *simulation.World, name string, r *simulation.Replica, commands ...string) *simulation.Session {
	s, err := simulation.Identify(w.Context(), w.AddMachine(name).Host(), r.TCPAddress())
	w.Must(err)
	for _, command := range commands {
		w.Must(s.Command(command))
	}
	return s
}

func statusOf(w *simulation.World, r *simulation.Replica) api.Status {
	status, err := r.Status()
	w.Must(err)
	return status
}

const tombstoneN1 = "/topic/tombstone?topic=orders&node=n1:4151"

func TestTombstoneExpiresAfterItsLifetime(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		lifetime := config.Default("r1").TombstoneLifetime
		c := w.StartCluster(1)
		connectNsqd(w, "n1", c[0], "REGISTER orders")
		for range 2 {
			w.Must(c[0].Post(tombstoneN1))
			w.Must(lists(c, "orders")())
			time.Sleep(lifetime - 10*time.Millisecond)
			w.Must(lists(c, "orders")())
			w.Await("the nsqd is listed again", lists(c, "orders", "n1"))
		}
		if n := statusOf(w, c[0]).Registry.Tombstones; n != 0 {
			w.Errorf("%d tombstones are left", n)
		}
	})
}

// nsqlookupd accepts a tombstone lifetime of 0, and then lists the producer again immediately.
func TestTombstoneWithZeroLifetime(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(1, "-tombstone-lifetime=0")
		connectNsqd(w, "n1", c[0], "REGISTER orders")
		w.Must(c[0].Post(tombstoneN1))
		w.Await("the tombstone expires", func() error {
			if n := statusOf(w, c[0]).Registry.Tombstones; n != 0 {
				return fmt.Errorf("%d tombstones are left", n)
			}
			return nil
		})
	})
}

// inactiveTimeout is shorter than the default, because five idle minutes take a noticeable time to simulate.
const inactiveTimeout = 5 * time.Second

// As in nsqlookupd, IDENTIFY and PING keep an nsqd active, but REGISTER does not.
func TestRegisterDoesNotCountAsPing(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(1, fmt.Sprint("-inactive-producer-timeout=", inactiveTimeout))
		start := time.Now()
		s := connectNsqd(w, "n1", c[0], "REGISTER orders")
		w.Must(lists(c, "orders", "n1")())
		w.Await("the nsqd is unlisted", func() error {
			w.Must(s.Command("REGISTER orders archive"))
			return lists(c, "orders")()
		})
		if after := time.Since(start); after < inactiveTimeout {
			w.Errorf("the nsqd was unlisted after only %s", after)
		}
		if got := statusOf(w, c[0]).Registry; got.Sessions != 1 || got.Topics != 1 || got.Channels != 1 {
			w.Errorf("the registry has %+v, want the session, its topic and its channel", got)
		}
		w.Must(s.Command("PING"))
		w.Must(lists(c, "orders", "n1")())
	})
}

func TestPingsKeepAnNsqdListedWithoutWrites(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(1, fmt.Sprint("-inactive-producer-timeout=", inactiveTimeout))
		s := connectNsqd(w, "n1", c[0], "REGISTER orders", "PING")
		time.Sleep(time.Second)
		before := statusOf(w, c[0]).Registry.Index
		for range 6 {
			time.Sleep(inactiveTimeout / 2)
			w.Must(lists(c, "orders", "n1")())
			w.Must(s.Command("PING"))
		}
		if after := statusOf(w, c[0]).Registry.Index; after != before {
			w.Errorf("PINGs have added %d entries to the log", after-before)
		}
	})
}

// Each nsqd whose connection breaks gets the whole grace period, even if an earlier one of the same replica expires.
func TestOrphansExpireIndividually(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		const grace = 10 * time.Second
		c := w.StartCluster(3, fmt.Sprint("-replica-grace=", grace), "-isolation-timeout=5s")
		first := connectNsqd(w, "n1", c[0], "REGISTER orders archive")
		second := connectNsqd(w, "n2", c[0], "REGISTER orders archive")
		w.Await("both nsqds are listed", lists(c, "orders", "n1", "n2"))
		first.Reset()
		time.Sleep(grace / 2)
		second.Reset()
		time.Sleep(time.Second)
		if got := statusOf(w, c[0]).Registry; got.Sessions != 0 || got.Orphans != 2 {
			w.Errorf("%d sessions and %d orphans, want 0 and 2", got.Sessions, got.Orphans)
		}
		time.Sleep(grace - time.Second - 10*time.Millisecond)
		w.Must(lists(c, "orders", "n2")())
		w.Await("the second nsqd expires", lists(c, "orders"))
	})
}

func TestRegisteringADeletedTopicCountsAgainstTheLimit(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		r := w.StartCluster(1, "-max-topics=1")[0]
		s := connectNsqd(w, "n1", r, "REGISTER a")
		w.Must(r.Post("/topic/delete?topic=a"))
		w.Must(r.Post("/topic/create?topic=b"))
		if err := s.Command("REGISTER a"); err == nil || !strings.Contains(err.Error(), "-max-topics") {
			w.Errorf("a second topic under a limit of 1: %v", err)
		}
	})
}

func TestTopicAndChannelCountAsTwoRegistrations(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		r := w.StartCluster(1, "-max-registrations-per-nsqd=3")[0]
		err := connectNsqd(w, "n1", r, "REGISTER a c").Command("REGISTER b c")
		if err == nil || !strings.Contains(err.Error(), "-max-registrations-per-nsqd") {
			w.Errorf("a fourth registration under a limit of 3: %v", err)
		}
	})
}
