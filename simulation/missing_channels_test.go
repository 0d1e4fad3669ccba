package simulation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// An nsqd reboots while a channel is created, and no replica may repair it. The replica says so at once, and doctor
// names the channel soon after the nsqd is back, until the command that it advises has run.
func TestChannelThatARebootingNsqdMissed(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3, "-create-missing-channels=false")
		start := func(n *simulation.Nsqd) *simulation.Nsqd {
			n.Create("orders", "billing")
			time.Sleep(time.Second)
			return n
		}
		start(w.StartNsqd(w.AddMachine("steady"), c.TCPAddresses()...))
		rebooting := start(w.StartNsqd(w.AddMachine("rebooting"), c.TCPAddresses()...))
		rebooting.Stop()
		time.Sleep(100 * time.Millisecond)
		_, err := c[0].Lookupctl("channel", "create", "orders", "audit")
		w.Must(err)
		missing, err := c[0].Get(api.MissingChannelsPath)
		if err != nil || !strings.Contains(string(missing.Body), `"just_left":["`+rebooting.Name()+`:4150"]`) {
			w.Errorf("missing channels: %s, %v", missing.Body, err)
		}

		wantNamed := func(want bool) {
			for _, r := range c {
				out, err := r.Lookupctl("doctor", "--strict")
				text := strings.Join(strings.Fields(out), " ")
				if want != (err != nil) || want != strings.Contains(text, rebooting.Name()+":4150 lacks audit") ||
					want != strings.Contains(text, "the repair is off") ||
					want != strings.Contains(text, "channel create orders audit") {
					w.Errorf("doctor at %s, want the finding %t: %v\n%s", r.Name(), want, err, out)
				}
			}
		}
		start(w.StartNsqd(rebooting.Machine, c.TCPAddresses()...))
		time.Sleep(5 * time.Second)
		wantNamed(false)
		time.Sleep(8 * time.Second)
		wantNamed(true)

		_, err = c[0].Lookupctl("channel", "create", "orders", "audit")
		w.Must(err)
		time.Sleep(2 * time.Second)
		wantNamed(false)
	})
}

// A channel is deleted in nsqadmin while an nsqd reboots, and that nsqd registers it again. Creating
// it on the other nsqds would make them all queue messages that nobody reads.
func TestChannelThatARebootingNsqdBroughtBack(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(1)
		start := func(m *simnet.Machine, channels ...string) *simulation.Nsqd {
			n := w.StartNsqd(m, c.TCPAddresses()...)
			for _, channel := range channels {
				n.Create("orders", channel)
			}
			time.Sleep(time.Second)
			return n
		}
		steady := start(w.AddMachine("steady"), "billing", "audit")
		rebooting := start(w.AddMachine("rebooting"), "billing", "audit")
		rebooting.Stop()
		w.Must(c[0].Post("/channel/delete?topic=orders&channel=audit"))
		steady.Delete("orders", "audit")
		steady.Create("orders", "email")
		start(rebooting.Machine, "billing", "audit")
		time.Sleep(findings.MissingFor + 15*time.Second)

		out, err := c[0].Lookupctl("doctor")
		warning, note, _ := strings.Cut(strings.Join(strings.Fields(out), " "), " NOTE ")
		if err != nil || !strings.Contains(warning, "delete --from-nsqds orders audit") ||
			!strings.Contains(note, "a deletion of orders/audit") ||
			!strings.Contains(note, "channel create orders email") || strings.Contains(note, "create orders audit") {
			w.Errorf("doctor: %v\n%s", err, out)
		}
	})
}
