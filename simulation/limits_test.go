package simulation_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// An nsqd never repeats a rejected REGISTER. It is made to reconnect once there is room, and not before.
func TestRejectedRegistrationIsRepeated(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"-max-topics=1", "-max-registrations-per-nsqd=1"} {
		simulation.Run(t, 1, func(w *simulation.World) {
			c := w.StartCluster(1, limit)
			nsqd := w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...)
			nsqd.Create("old", "")
			w.Await("the first topic is listed", lists(c, "old", "n1"))
			var disconnected atomic.Bool
			nsqd.Observe(func(e simulation.Exchange) { disconnected.CompareAndSwap(false, e.Disconnected) })
			nsqd.Create("new", "")
			time.Sleep(time.Minute)
			if lists(c, "new", "n1")() == nil || disconnected.Load() {
				w.Fatalf("%s: the topic was admitted, or the nsqd was disconnected in vain", limit)
			}
			w.Must(warnsOfLimit(c[0], strings.TrimSuffix(limit, "=1"), 1)())

			nsqd.Delete("old", "")
			w.Must(c[0].Post("/topic/delete?topic=old"))
			time.Sleep(35 * time.Second)
			w.Must(lists(c, "new", "n1")())
			w.Await("the warning clears", warnsOfLimit(c[0], "", 0))
		})
	}
}

// For a moment, the nsqd knows the replica by a second spelling, as when enroll tests an address.
func TestRejectionOutlastsASecondConnection(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(1, "-max-topics=1")
		w.Must(c[0].Post("/topic/create?topic=old"))
		address := c.TCPAddresses()[0]
		nsqd := w.StartNsqd(w.AddMachine("n1"), address)
		nsqd.Create("new", "")
		w.Await("the topic is rejected", warnsOfLimit(c[0], "-max-topics", 1))
		nsqd.SetLookupds(address, strings.Replace(address, ":", ":0", 1))
		time.Sleep(5 * time.Second)
		nsqd.SetLookupds(address)
		time.Sleep(2 * time.Minute)
		w.Must(warnsOfLimit(c[0], "-max-topics", 1)())

		w.Must(c[0].Post("/topic/delete?topic=old"))
		time.Sleep(35 * time.Second)
		w.Must(lists(c, "new", "n1")())
		w.Await("the warning clears", warnsOfLimit(c[0], "", 0))
	})
}

// warnsOfLimit checks that a replica has that many findings about limits, all of them warnings about the flag.
func warnsOfLimit(r *simulation.Replica, flag string, want int) func() error {
	return func() error {
		s, err := r.Status()
		got := 0
		for _, f := range s.Findings {
			if !strings.HasSuffix(f.Kind, "_limit") {
				continue
			}
			if got++; f.Kind != "registration_limit" || f.Severity != "warning" || !strings.HasSuffix(f.What, flag) {
				return fmt.Errorf("unexpected finding %+v", f)
			}
		}
		if err == nil && got != want {
			return fmt.Errorf("%d warnings, want %d: %+v", got, want, s.Findings)
		}
		return err
	}
}

// The warning lasts as long as a registration is missing, and allows the restarts that raise the limit.
func TestRaisingALimit(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"-max-topics=1", "-max-channels-per-topic=1", "-max-registrations-per-nsqd=2"} {
		simulation.Run(t, 1, func(w *simulation.World) {
			flag, _, _ := strings.Cut(limit, "=")
			c := w.StartCluster(3, limit)
			nsqd := w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...)
			nsqd.Create("old", "a")
			w.Await("the first topic is listed", lists(c, "old", "n1"))
			_ = c[0].Post("/topic/create?topic=other") // An HTTP client sees its own rejection.
			time.Sleep(5 * time.Second)
			w.Must(warnsOfLimit(c[0], flag, 0)())

			nsqd.Create("old", "b")
			nsqd.Create("new", "")
			time.Sleep(2 * time.Minute)
			w.Must(warnsOfLimit(c[0], flag, 3)())
			for _, r := range c {
				_, err := r.Lookupctl("can-restart", "--wait=1m", r.Name())
				w.Must(err)
				w.Must(r.Stop())
				w.Must(r.Start(flag + "=10"))
				w.Await("the cluster is healthy", c.Healthy)
			}
			w.Await("the rejected topic is listed", lists(c, "new", "n1"))
			w.Await("the warning clears", warnsOfLimit(c[0], flag, 0))
		})
	}
}
