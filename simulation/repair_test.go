package simulation_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// These describe the topic orders on an nsqd that has taken 10 messages.
const (
	repaired  = "audit:10 billing:10"
	untouched = "10 waiting"
)

// site is a cluster with the default settings and one nsqd, which is connected to every replica.
type site struct {
	*simulation.World
	c    simulation.Cluster
	nsqd *simulation.Nsqd
}

func runSites(t *testing.T, size int, cases map[string]func(*site), flags ...string) {
	t.Parallel()
	for name, body := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, 1, func(w *simulation.World) {
				s := &site{World: w, c: w.StartCluster(size, flags...)}
				s.nsqd = s.start("nsqd")
				body(s)
			})
		})
	}
}

func (s *site) start(name string) *simulation.Nsqd {
	defer time.Sleep(time.Second)
	return s.StartNsqd(s.AddMachine(name), s.c.TCPAddresses()...)
}

// boot replaces the stopped nsqd with a process on m, which has not sent a PING yet.
func (s *site) boot(m *simnet.Machine, beforeConnecting ...func()) {
	earlier := s.nsqd
	s.nsqd = s.StartNsqd(m)
	s.nsqd.Load(earlier)
	for _, f := range beforeConnecting {
		f()
	}
	s.nsqd.SetLookupds(s.c.TCPAddresses()...)
}

// whileDown restarts the nsqd, and calls f in between.
func (s *site) whileDown(f func()) {
	time.Sleep(time.Second)
	s.nsqd.Stop()
	time.Sleep(time.Second)
	f()
	time.Sleep(time.Second)
	s.boot(s.nsqd.Machine)
}

func (s *site) declare(channels ...string) {
	for _, channel := range channels {
		s.Must(s.c.Running()[0].Post("/channel/create?topic=orders&channel=" + channel))
	}
}

// subscribe creates channels on an nsqd, as their consumers do.
func subscribe(n *simulation.Nsqd, channels ...string) {
	for _, channel := range channels {
		n.Create("orders", channel)
	}
	time.Sleep(100 * time.Millisecond)
}

func (s *site) publish() { s.nsqd.Publish("orders", 10) }

func (s *site) describe() string {
	var parts []string
	m := s.nsqd.Messages("orders")
	for _, name := range s.nsqd.Registrations() {
		if channel, ok := strings.CutPrefix(name, "orders "); ok {
			parts = append(parts, fmt.Sprint(channel, ":", m.Received[channel]))
		}
	}
	if m.Waiting > 0 {
		parts = append(parts, fmt.Sprint(m.Waiting, " waiting"))
	}
	if m.Paused {
		parts = append(parts, "paused")
	}
	return strings.Join(parts, " ")
}

// expect checks the topic after some time.
func (s *site) expect(after time.Duration, want string) {
	time.Sleep(after)
	if got := s.describe(); got != want {
		s.Fatalf("the topic has %q, want %q", got, want)
	}
}

func (s *site) expectPauses(want int) {
	for _, r := range s.c.Running() {
		if state, _ := r.Inspect(); len(state.Registry.Pauses()) != want {
			s.Errorf("%s has the pauses %+v, want %d", r, state.Registry.Pauses(), want)
		}
	}
}

// at calls f once, when the nsqd first gets a request whose URL contains text. f must call serve or let it fail.
func (s *site) at(text string, f func(r *http.Request, serve func())) (reached <-chan struct{}) {
	var isReached atomic.Bool
	done := make(chan struct{})
	s.nsqd.Intercept(func(r *http.Request, serve func()) {
		if !strings.Contains(r.URL.String(), text) || isReached.Swap(true) {
			serve()
			return
		}
		defer close(done)
		f(r, serve)
	})
	return done
}

func (s *site) await(reached <-chan struct{}) {
	select {
	case <-reached:
	case <-time.After(time.Minute):
		s.Fatalf("the nsqd did not get the request")
	}
}

// halfway calls f when a repair has created one of two channels, and the request for the other is on its way.
func (s *site) halfway(f func(author *simulation.Replica)) {
	s.declare("audit", "billing")
	reached := s.at("channel=billing", func(r *http.Request, _ func()) { f(s.senderOf(r)) })
	s.publish()
	s.await(reached)
	s.expect(0, "audit:0 10 waiting paused")
}

func (s *site) senderOf(r *http.Request) *simulation.Replica {
	for _, replica := range s.c {
		if strings.HasPrefix(r.RemoteAddr, replica.Machine.Addr().String()+":") {
			return replica
		}
	}
	return nil
}

func (s *site) setLinks(l simnet.Link) {
	for _, r := range s.c {
		s.Net.SetLink(r.Machine, s.nsqd.Machine, l)
	}
}

func TestOwedChannelsAreCreated(t *testing.T) {
	runSites(t, 3, map[string]func(*site){
		"declared while the nsqd was stopped": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.whileDown(func() { s.declare("audit", "tail%23ephemeral") })
			s.expect(500*time.Millisecond, "audit:0 billing:0")
		},
		"declared while its machine was off, and it was still listed": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.nsqd.Machine.PowerOff()
			s.whileDown(func() { s.declare("audit"); s.nsqd.Machine.PowerOn() })
			s.expect(time.Second, "audit:0 billing:0")
		},
		"declared before a restart loop": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.whileDown(func() { s.declare("audit") })
			s.nsqd.Intercept(func(*http.Request, func()) {})
			s.whileDown(func() {})
			s.expect(time.Second, "audit:0 billing:0")
		},
		"declared while it was stopped with a backlog": func(s *site) {
			s.publish()
			s.whileDown(func() { s.declare("audit", "billing"); time.Sleep(5 * time.Second) })
			s.expect(time.Second, repaired)
		},
		"a failed fetch, with one pause": func(s *site) {
			subscribe(s.start("other"), "audit", "billing")
			var pauses atomic.Int32
			s.nsqd.Intercept(func(r *http.Request, serve func()) {
				if serve(); r.URL.Path == "/topic/pause" {
					pauses.Add(1)
				}
			})
			s.publish()
			s.expect(2*time.Second, repaired)
			if s.expectPauses(0); pauses.Load() != 1 {
				s.Errorf("the topic was paused %d times", pauses.Load())
			}
		},
		"a failed fetch, and a consumer came first": func(s *site) {
			s.declare("audit", "billing")
			s.publish()
			subscribe(s.nsqd, "billing")
			s.expect(2*time.Second, "audit:0 billing:10")
			warned := func(r *simulation.Replica) bool { return strings.Contains(r.Log(), "missed=10") }
			if !slices.ContainsFunc(s.c, warned) {
				s.Errorf("no replica has logged the loss")
			}
		},
		"a backlog from before it connected, and a quick consumer": func(s *site) {
			s.declare("audit", "billing")
			s.nsqd.SetLookupds()
			time.Sleep(time.Second)
			s.publish()
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			time.Sleep(300 * time.Millisecond)
			subscribe(s.nsqd, "billing")
			s.expect(2*time.Second, repaired)
		},
		"by a slow fetch, which needs no warning": func(s *site) {
			s.declare("audit", "billing")
			s.setLinks(simnet.Link{RefusedPorts: []uint16{4151}})
			s.nsqd.Create("orders", "")
			time.Sleep(1500 * time.Millisecond)
			subscribe(s.nsqd, "audit", "billing")
			if time.Sleep(5 * time.Second); strings.Contains(s.c[0].Log(), "cannot create missing channels") {
				s.Errorf("the replica has warned")
			}
		},
		"a new nsqd, whose first message waits for the fetch to time out": func(s *site) {
			subscribe(s.start("other"), "audit", "billing")
			s.boot(s.AddMachine("new"), func() { s.nsqd.Create("orders", "") })
			time.Sleep(5 * time.Second)
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"declared before the nsqd was enrolled": func(s *site) {
			s.declare("audit", "billing")
			s.nsqd = s.StartNsqd(s.AddMachine("unknown"))
			s.publish()
			time.Sleep(3 * time.Minute)
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			s.expect(2*time.Second, repaired)
		},
		"a new topic right after a restart": func(s *site) {
			s.declare("audit", "billing")
			s.whileDown(func() {})
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"its only replica was down briefly":  func(s *site) { s.publishWithoutReplica(5 * time.Second) },
		"its only replica was down for long": func(s *site) { s.publishWithoutReplica(3 * time.Minute) },
		"there was no quorum": func(s *site) {
			s.declare("audit", "billing")
			s.c[1].Kill()
			s.c[2].Kill()
			s.publish()
			s.expect(20*time.Second, untouched)
			s.Must(s.c[1].Start())
			s.expect(20*time.Second, repaired)
		},
		"its HTTP port was closed for a while": func(s *site) {
			s.declare("audit", "billing")
			s.setLinks(simnet.Link{RefusedPorts: []uint16{4151}})
			s.publish()
			s.expect(40*time.Second, untouched)
			if n := strings.Count(s.c[0].Log(), "receive messages: make its HTTP port reachable"); n != 1 {
				s.Errorf("%d warnings", n)
			}
			s.Heal()
			s.expect(16*time.Second, repaired)
		},
	})
}

func (s *site) publishWithoutReplica(outage time.Duration) {
	subscribe(s.start("other"), "audit", "billing")
	s.nsqd.SetLookupds(s.c[0].TCPAddress())
	time.Sleep(time.Second)
	s.c[0].Kill()
	s.publish()
	time.Sleep(outage)
	s.Must(s.c[0].Start())
	s.expect(35*time.Second, repaired)
}

func TestChannelsThatAreNotOwedAreLeftAlone(t *testing.T) {
	runSites(t, 1, map[string]func(*site){
		"deleted on the nsqd": func(s *site) {
			s.nsqd.Create("orders", "billing")
			s.whileDown(func() { s.declare("retired") })
			s.expect(time.Second, "billing:0 retired:0")
			s.nsqd.Delete("orders", "retired")
			s.whileDown(func() {})
			s.expect(5*time.Second, "billing:0")
		},
		"deleted on another nsqd": func(s *site) {
			other := s.start("other")
			subscribe(other, "billing", "retired")
			other.Delete("orders", "retired")
			time.Sleep(time.Second)
			s.publish()
			s.expect(5*time.Second, "billing:10")
		},
		"made by a consumer, and deleted while no replica was listening": func(s *site) {
			subscribe(s.nsqd, "billing", "retired")
			s.c[0].Kill()
			s.nsqd.Delete("orders", "retired")
			s.Must(s.c[0].Start())
			s.expect(20*time.Second, "billing:0")
		},
		"deleted in the registry during the repair": func(s *site) {
			s.declare("audit", "billing", "retired")
			s.at("/stats", func(_ *http.Request, serve func()) {
				s.Must(s.c[0].Post("/channel/delete?topic=orders&channel=retired"))
				serve()
			})
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"deleted in the registry while the others are being created": func(s *site) {
			s.declare("audit", "billing", "retired")
			s.at("channel=audit", func(_ *http.Request, serve func()) {
				s.Must(s.c[0].Post("/channel/delete?topic=orders&channel=retired"))
				serve()
			})
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"made later on another host": func(s *site) {
			s.publish()
			subscribe(s.start("other"), "local")
			s.whileDown(func() {})
			s.publish()
			s.expect(15*time.Second, "20 waiting")
		},
		"made on another host after a new topic was listed": func(s *site) {
			other := s.start("other")
			subscribe(other, "billing")
			s.nsqd.Intercept(func(*http.Request, func()) {})
			s.publish()
			time.Sleep(2 * time.Second)
			subscribe(other, "local")
			s.nsqd.Intercept(func(_ *http.Request, serve func()) { serve() })
			s.expect(20*time.Second, untouched)
			subscribe(s.nsqd, "own")
			s.expect(time.Second, "billing:0 own:10")
		},
		"made on another host while it was stopped": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.whileDown(func() { subscribe(s.start("other"), "local") })
			s.expect(5*time.Second, "billing:0")
		},
		"posted, although the registry has it": func(s *site) {
			subscribe(s.nsqd, "billing")
			subscribe(s.start("other"), "local")
			s.declare("local")
			s.whileDown(func() {})
			s.expect(5*time.Second, "billing:0")
		},
		"an unknown nsqd with an old backlog": func(s *site) {
			subscribe(s.nsqd, "local")
			s.nsqd = s.StartNsqd(s.AddMachine("unknown"))
			s.publish()
			s.whileDown(func() {})
			s.publish()
			s.expect(15*time.Second, "20 waiting")
		},
		"an unknown nsqd that has run for long": func(s *site) {
			subscribe(s.nsqd, "local")
			s.nsqd = s.StartNsqd(s.AddMachine("unknown"))
			s.publish()
			time.Sleep(3 * time.Minute)
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			s.expect(15*time.Second, untouched)
		},
		"imported": func(s *site) {
			subscribe(s.nsqd, "billing")
			old := s.AddReplica("old")
			s.Must(old.Start())
			s.Await("it takes writes", func() error { return old.Post("/channel/create?topic=orders&channel=local") })
			s.whileDown(func() { s.lookupctl("import", "--from", old.HTTPAddress()) })
			s.expect(5*time.Second, "billing:0")
		},
		"restored": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.declare("retired")
			file := s.T.TempDir() + "/backup"
			s.lookupctl("snapshot", "save", file)
			s.Must(s.c[0].Post("/channel/delete?topic=orders&channel=retired"))
			s.nsqd.Delete("orders", "retired")
			s.whileDown(func() { s.lookupctl("snapshot", "restore", file) })
			s.expect(5*time.Second, "billing:0")
		},
		"undeleted with its topic": func(s *site) {
			subscribe(s.nsqd, "billing")
			subscribe(s.start("other"), "local")
			s.whileDown(func() {
				s.Must(s.c[0].Post("/topic/delete?topic=orders"))
				s.Must(s.c[0].Post("/topic/undelete?topic=orders"))
			})
			s.expect(5*time.Second, "billing:0")
		},
	})
}

func (s *site) lookupctl(args ...string) string {
	out, err := s.c.Running()[0].Lookupctl(args...)
	if err != nil {
		s.Fatalf("lookupctl %v: %v\n%s", args, err, out)
	}
	return out
}

func TestInterruptedRepairIsFinished(t *testing.T) {
	finished := func(s *site, within time.Duration) {
		s.expect(within, repaired)
		time.Sleep(4 * time.Second)
		s.expectPauses(0)
	}
	runSites(t, 3, map[string]func(*site){
		"its author dies": func(s *site) {
			s.halfway((*simulation.Replica).Kill)
			finished(s, 15*time.Second)
		},
		"all replicas lose power": func(s *site) {
			s.halfway(func(*simulation.Replica) {
				for _, r := range s.c {
					r.PowerCut()
				}
			})
			for _, r := range s.c {
				s.Must(r.Start())
			}
			finished(s, 35*time.Second)
		},
		"the quorum is lost, and the nsqd is slow": func(s *site) {
			s.declare("audit", "billing")
			s.nsqd.SetLookupds(s.c[0].TCPAddress())
			s.nsqd.Intercept(func(r *http.Request, serve func()) {
				if r.URL.Path == "/channel/create" {
					s.Partition(s.c[0])
					time.Sleep(3 * time.Second)
				}
				serve()
			})
			s.publish()
			s.expect(9*time.Second, repaired)
		},
		"the nsqd restarts": func(s *site) {
			s.halfway(func(*simulation.Replica) {})
			s.whileDown(func() {})
			finished(s, 10*time.Second)
		},
		"the topic is deleted in the registry": func(s *site) {
			s.halfway((*simulation.Replica).Kill)
			s.Await("the deletion commits", func() error { return s.c.Running()[0].Post("/topic/delete?topic=orders") })
			s.expect(15*time.Second, "audit:10")
		},
		"its author dies before the pause": func(s *site) {
			s.declare("audit", "billing")
			s.nsqd.SetLookupds(s.c[0].TCPAddress())
			reached := s.at("/topic/pause", func(*http.Request, func()) { s.c[0].Kill() })
			s.publish()
			s.await(reached)
			time.Sleep(3 * time.Minute) // By then, only the record shows that the channels are owed.
			s.nsqd.SetLookupds(s.c[1].TCPAddress())
			finished(s, 5*time.Second)
		},
		"the nsqd stalls, and handles the pause after a later read": func(s *site) {
			s.declare("audit", "billing")
			var pause atomic.Pointer[func()]
			var once sync.Once
			s.nsqd.SetLookupds(s.c[0].TCPAddress())
			s.nsqd.Intercept(func(r *http.Request, serve func()) {
				if r.URL.Path == "/topic/pause" && pause.CompareAndSwap(nil, &serve) {
					<-s.Context().Done()
				} else if serve(); r.URL.Path == "/stats" && pause.Load() != nil {
					once.Do(func() { s.nsqd.SetPaused("orders", true) })
				}
			})
			s.publish()
			finished(s, 15*time.Second)
		},
		"the pause is held up in the network": func(s *site) {
			s.declare("audit", "billing")
			var isCut atomic.Bool
			s.nsqd.Intercept(func(r *http.Request, serve func()) {
				serve()
				if state, _ := s.senderOf(r).Inspect(); len(state.Registry.Pauses()) > 0 && !isCut.Swap(true) {
					s.Net.SetOneWay(s.senderOf(r).Machine, s.nsqd.Machine, simnet.Link{Down: true})
				}
			})
			s.publish()
			finished(s, 20*time.Second)
			s.Heal()
			s.expect(time.Minute, repaired)
		},
		"lookupctl is cut off": func(s *site) {
			s.publish()
			reached := s.at("channel=billing", func(*http.Request, func()) {
				s.Net.SetLink(s.Operator, s.nsqd.Machine, simnet.Link{Down: true})
			})
			if _, err := s.c[0].Lookupctl("channel", "create", "orders", "audit", "billing"); err == nil {
				s.Errorf("the command has succeeded")
			}
			s.await(reached)
			finished(s, 10*time.Second)
		},
	})
}

func TestStoppingReplicaEndsItsPause(t *testing.T) {
	runSites(t, 1, map[string]func(*site){
		"in progress": func(s *site) {
			s.declare("audit", "billing")
			reached := make(chan struct{})
			s.at("channel=billing", func(_ *http.Request, serve func()) {
				close(reached)
				time.Sleep(time.Second)
				serve()
			})
			s.publish()
			s.await(reached)
			s.Must(s.c[0].Stop())
			s.expect(0, repaired)
		},
		"or leaves it to the next process": func(s *site) {
			s.halfway(func(*simulation.Replica) { s.setLinks(simnet.Link{BlockedPorts: []uint16{4151}}) })
			began := time.Now()
			if s.Must(s.c[0].Stop()); time.Since(began) > 6*time.Second {
				s.Errorf("the shutdown took %s", time.Since(began))
			}
			s.Heal()
			s.Must(s.c[0].Start())
			s.expect(30*time.Second, repaired)
			s.expectPauses(0)
		},
	})
}

func TestPauseOfAnOperatorLasts(t *testing.T) {
	const stillPaused = "audit:0 billing:0 10 waiting paused"
	runSites(t, 3, map[string]func(*site){
		"before the repair": func(s *site) {
			s.declare("audit", "billing")
			s.publish()
			s.nsqd.SetPaused("orders", true)
			s.expect(15*time.Second, stillPaused)
		},
		"while the repair records its own": func(s *site) {
			s.declare("audit", "billing")
			s.nsqd.SetLookupds(s.c[0].TCPAddress())
			s.at("/stats", func(_ *http.Request, serve func()) { serve(); s.nsqd.SetPaused("orders", true) })
			s.publish()
			s.expect(15*time.Second, stillPaused)
			s.expectPauses(0)
		},
		"after a repair that ended without a quorum": func(s *site) {
			s.declare("audit", "billing")
			s.nsqd.SetLookupds(s.c[0].TCPAddress())
			s.at("channel=audit", func(_ *http.Request, serve func()) { s.Partition(s.c[0]); serve() })
			s.publish()
			s.expect(2*time.Second, repaired)
			s.nsqd.SetPaused("orders", true)
			time.Sleep(15 * time.Second)
			s.Heal()
			s.expect(20*time.Second, repaired+" paused")
			s.expectPauses(0)
		},
		"after lookupctl has finished": func(s *site) {
			s.publish()
			s.lookupctl("channel", "create", "orders", "audit", "billing")
			s.nsqd.SetPaused("orders", true)
			s.expect(15*time.Second, repaired+" paused")
		},
	})
}
