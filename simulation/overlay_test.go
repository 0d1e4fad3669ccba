package simulation_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// isolateWithOverlay partitions a follower until its lookups include an uncommitted change.
// Meanwhile the majority adds the channel "missed" to the topic "orders". seenIndex is the last
// change to that topic that the follower has seen.
func isolateWithOverlay(w *simulation.World) (isolated *simulation.Replica, seenIndex string) {
	c := w.StartCluster(3)
	leader := c.AwaitLeader()
	isolated = c.Without(leader)[0]
	nsqd := w.StartNsqd(w.AddMachine("nsqd"), isolated.TCPAddress())
	w.Must(isolated.Post("/topic/create?topic=orders"))
	time.Sleep(time.Second)
	w.Partition(isolated)
	nsqd.Create("pending", "")
	w.Must(leader.Post("/channel/create?topic=orders&channel=missed"))
	time.Sleep(5 * time.Second)
	response, err := isolated.Get("/lookup?topic=orders")
	w.Must(err)
	if response.Header.Get("X-Raftlookup-Overlay") == "" {
		w.Fatalf("the overlay is off: %v", response.Header)
	}
	return isolated, response.Header.Get("X-Raftlookup-Index")
}

// The overlay keeps its old copy of the registry for a moment after the partition has healed. A long
// poll must not miss the changes that arrive in that moment.
func TestLongPollsWakeWhileTheOverlayEnds(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"/lookup?topic=orders", "/cluster/history?topic=orders"} {
		simulation.Run(t, 1, func(w *simulation.World) {
			isolated, index := isolateWithOverlay(w)
			w.Go(func(context.Context) {
				time.Sleep(time.Second)
				w.Heal()
			})
			// On the view, a long poll returns after a second even if nothing has changed.
			for began := time.Now(); time.Since(began) < 10*time.Second; {
				response, err := isolated.Do(w.Context(), http.MethodGet, target+"&wait=1m&index="+index, nil)
				w.Must(err)
				if strings.Contains(string(response.Body), "missed") && time.Since(began) < 10*time.Second {
					return
				}
			}
			w.Errorf("%s did not report the change within 10 s", target)
		})
	}
}

// A response from the overlay's old copy must not pass for a fresh one.
func TestMaxStaleHoldsWhileTheOverlayEnds(t *testing.T) {
	t.Parallel()
	// The copy is outdated only if the replica reconnects before it catches up, so try a few schedules.
	for seed := range uint64(3) {
		simulation.Run(t, seed, func(w *simulation.World) {
			isolated, _ := isolateWithOverlay(w)
			w.Heal()
			for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(10 * time.Millisecond) {
				if response, err := isolated.Get("/lookup?topic=orders&max_stale=1s"); err == nil {
					if !strings.Contains(string(response.Body), "missed") {
						w.Errorf("got %s, which lacks a channel that was created over 5 s ago", response.Body)
					}
					return
				}
			}
			w.Errorf("the replica is still stale")
		})
	}
}

// The restart of a lost replica does not prolong the grace period of its sessions, even if the nsqd
// has a younger orphan, which must stay.
func TestRestartDoesNotProlongTheGracePeriod(t *testing.T) {
	t.Parallel()
	const grace = 20 * time.Second
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3, "-replica-grace=20s", "-isolation-timeout=10s")
		leader := c.AwaitLeader()
		crashed := c.Without(leader)[0]
		machine := w.AddMachine("nsqd")
		register := func(r *simulation.Replica, topic string) *simulation.Session {
			s, err := simulation.Identify(w.Context(), machine.Host(), r.TCPAddress())
			w.Must(err)
			w.Must(s.Command("REGISTER " + topic))
			return s
		}
		lists := func(topic string) bool {
			producers, err := leader.Lookup(topic)
			w.Must(err)
			return len(producers) > 0
		}
		remaining := register(leader, "events")
		defer register(crashed, "orders").Close()
		w.Await("the replicas agree", c.Agree)

		crashed.Kill()
		time.Sleep(grace / 2)
		w.Must(crashed.Start())
		remaining.Reset()
		time.Sleep(grace/2 - time.Second)
		if !lists("orders") {
			w.Errorf("the nsqd was unlisted before the grace period ended")
		}
		time.Sleep(5 * time.Second)
		if lists("orders") || !lists("events") {
			w.Errorf("after the grace period, the nsqd is listed under orders: %v, and under events: %v",
				lists("orders"), lists("events"))
		}
	})
}
