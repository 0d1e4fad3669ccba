package simulation_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// nsqdReport is what a replica says about the nsqds, each list joined by spaces.
type nsqdReport struct{ lookup, publishers, offline string }

// expectNsqds checks every replica, and that each offline nsqd was last heard in the 15 s before the fault.
func expectNsqds(w *simulation.World, c simulation.Cluster, fault time.Time, want nsqdReport) {
	for _, r := range c {
		lookup, err := r.Lookup("orders")
		w.Must(err)
		var list struct {
			Publishers []struct{ Hostname string }
		}
		w.Must(r.GetJSON("/publishers?topic=orders", &list))
		var publishers, offline []string
		for _, p := range list.Publishers {
			publishers = append(publishers, p.Hostname)
		}
		for _, f := range statusOf(w, r).Findings {
			for _, n := range f.Offline {
				offline = append(offline, strings.TrimSuffix(n.Producer, ":4150"))
				if before := fault.Sub(n.Since); before < -time.Second || before > 15*time.Second {
					w.Errorf("%s dates the fault %s too early: %s", r, before, f.What)
				}
			}
			if f.Kind == diag.NsqdGone && !strings.Contains(f.What, " of 2 nsqds") {
				w.Errorf("%s counts wrongly: %s", r, f.What)
			}
		}
		slices.Sort(offline)
		got := nsqdReport{strings.Join(lookup, " "), strings.Join(publishers, " "), strings.Join(offline, " ")}
		if got != want {
			w.Errorf("%s after the fault, %s reports %+v, want %+v", time.Since(fault), r, got, want)
		}
	}
}

func TestUnreachableNsqd(t *testing.T) {
	t.Parallel()
	const s = time.Second
	type scene struct {
		*simulation.World
		replicas simulation.Cluster
		a, b     *simulation.Nsqd
	}
	type step struct {
		at   time.Duration
		want nsqdReport
		then func(scene)
	}
	healthy, unreachable := nsqdReport{"a b", "a b", ""}, nsqdReport{"a b", "a", "b"}
	powerOff := func(s scene) {
		s.b.Machine.PowerOff()
		s.b.Stop()
	}
	for name, steps := range map[string][]step{
		"power cut": {
			{0, healthy, powerOff},
			{30 * s, healthy, nil},
			{60 * s, unreachable, nil},
			{150 * s, unreachable, nil},
			{220 * s, nsqdReport{"a", "a", "b"}, nil},
		},
		"paused process": {
			{0, healthy, func(s scene) { s.b.SetHung(true) }},
			{100 * s, healthy, nil},
		},
		"one replica still hears it": {
			{0, healthy, func(s scene) {
				for _, r := range s.replicas[1:] {
					s.Net.SetLink(r.Machine, s.b.Machine, simnet.Link{Down: true})
				}
			}},
			{100 * s, healthy, nil},
		},
		"network outage": {
			{0, healthy, func(s scene) { s.Net.Partition(s.b.Machine) }},
			{100 * s, unreachable, func(s scene) { s.Heal() }},
			{120 * s, healthy, nil},
		},
		"network outage of a paused process": {
			{0, healthy, func(s scene) {
				s.b.SetHung(true)
				s.Net.Partition(s.b.Machine)
			}},
			{100 * s, unreachable, func(s scene) { s.Heal() }},
			{120 * s, healthy, nil},
		},
		"no other nsqd is left": {
			{0, healthy, func(s scene) { s.Net.Partition(s.a.Machine, s.b.Machine) }},
			{60 * s, nsqdReport{"a b", "a b", "a b"}, nil},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, 1, func(w *simulation.World) {
				c := w.StartCluster(3)
				start := func(name string) *simulation.Nsqd {
					n := w.StartNsqd(w.AddMachine(name), c.TCPAddresses()...)
					n.Create("orders", "billing")
					return n
				}
				now := scene{w, c, start("a"), start("b")}
				time.Sleep(5 * s)
				fault := time.Now()
				for _, step := range steps {
					time.Sleep(step.at - time.Since(fault))
					if expectNsqds(w, c, fault, step.want); step.then != nil {
						step.then(now)
					}
				}
			})
		})
	}
}
