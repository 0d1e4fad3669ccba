package simulation_test

import (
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

			nsqd.Delete("old", "")
			w.Must(c[0].Post("/topic/delete?topic=old"))
			time.Sleep(35 * time.Second)
			w.Must(lists(c, "new", "n1")())
		})
	}
}
