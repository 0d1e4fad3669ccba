package simulation_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func (s *site) isListed() bool {
	return slices.ContainsFunc(s.c.Running(), func(r *simulation.Replica) bool {
		state, _ := r.Inspect()
		response, err := r.Get("/lookup?topic=orders")
		return state.Registry.Holds("orders", fsm.ProducerKey{Address: s.nsqd.Name(), Port: 4150}) ||
			(err == nil && strings.Contains(string(response.Body), `"broadcast_address":"`+s.nsqd.Name()+`"`))
	})
}

func (s *site) expectListed(want bool) {
	if s.isListed() != want {
		s.Fatalf("the nsqd is listed: %t, want %t", !want, want)
	}
}

// consumeAtOnce subscribes billing as soon as a replica lists the nsqd, which must take at most the given time.
func (s *site) consumeAtOnce(within time.Duration) {
	for began := time.Now(); !s.isListed(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > within {
			s.Fatalf("the nsqd is not listed after %s", within)
		}
	}
	subscribe(s.nsqd, "billing")
}

// slowDown delays every request to the nsqd.
func (s *site) slowDown(delay time.Duration) {
	s.nsqd.Intercept(func(_ *http.Request, serve func()) { time.Sleep(delay); serve() })
}

func TestNoConsumerFindsATopicBeforeItsRepair(t *testing.T) {
	runSites(t, 3, map[string]func(*site){
		"with declared channels": func(s *site) {
			s.declare("audit", "billing")
			s.publish()
			s.consumeAtOnce(2 * time.Second)
			s.expect(time.Second, repaired)
		},
		"with channels that consumers made, on a new nsqd": func(s *site) {
			subscribe(s.nsqd, "audit", "billing")
			s.nsqd = s.StartNsqd(s.AddMachine("new"))
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			s.publish()
			s.consumeAtOnce(2 * time.Second)
			s.expect(time.Second, repaired)
		},
		"if it has just made its channel on another nsqd": func(s *site) {
			other := s.start("other")
			s.declare("audit")
			s.publish()
			time.Sleep(300 * time.Millisecond)
			subscribe(other, "audit", "billing")
			s.consumeAtOnce(2 * time.Second)
			s.expect(time.Second, repaired)
		},
		"if it has just made its channel on another nsqd, and this one is new": func(s *site) {
			other := s.nsqd
			s.declare("audit")
			s.nsqd = s.StartNsqd(s.AddMachine("new"))
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			time.Sleep(2 * time.Second)
			s.publish()
			time.Sleep(300 * time.Millisecond)
			subscribe(other, "audit", "billing")
			s.consumeAtOnce(2 * time.Second)
			s.expect(time.Second, repaired)
		},
		"if it makes its channel on another nsqd while a new one is being called": func(s *site) {
			other := s.nsqd
			s.declare("audit")
			s.nsqd = s.StartNsqd(s.AddMachine("new"))
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			s.slowDown(time.Second)
			s.publish()
			time.Sleep(1500 * time.Millisecond)
			subscribe(other, "audit", "billing")
			s.consumeAtOnce(20 * time.Second)
			s.expect(5*time.Second, repaired)
		},
		"if it has just made its channel on another nsqd, and this one has just reconnected": func(s *site) {
			other := s.start("other")
			s.declare("audit")
			time.Sleep(3 * time.Minute)
			s.nsqd.SetLookupds()
			time.Sleep(time.Second)
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			time.Sleep(2 * time.Second)
			s.publish()
			time.Sleep(300 * time.Millisecond)
			subscribe(other, "audit", "billing")
			s.consumeAtOnce(2 * time.Second)
			s.expect(time.Second, repaired)
		},
		"on a slow nsqd": func(s *site) {
			s.declare("audit", "billing")
			s.slowDown(time.Second)
			s.publish()
			s.consumeAtOnce(15 * time.Second)
			s.expect(5*time.Second, repaired)
		},
		"during an election": func(s *site) {
			s.declare("audit", "billing")
			leader, err := s.c.Leader()
			s.Must(err)
			s.publish()
			time.Sleep(900 * time.Millisecond)
			leader.Kill()
			s.consumeAtOnce(5 * time.Second)
			s.expect(time.Second, repaired)
		},
		"if its nsqd restarts meanwhile": func(s *site) {
			subscribe(s.start("other"), "audit", "billing")
			s.publish()
			time.Sleep(500 * time.Millisecond)
			s.nsqd.Stop()
			time.Sleep(3 * time.Minute)
			s.boot(s.nsqd.Machine)
			s.consumeAtOnce(2 * time.Second)
			s.expect(time.Second, repaired)
		},
	})
}

func TestHoldEnds(t *testing.T) {
	listedAfter := func(s *site, d time.Duration) { time.Sleep(d); s.expectListed(true) }
	runSites(t, 3, map[string]func(*site){
		"at once after a successful fetch": func(s *site) {
			s.declare("audit", "billing")
			s.nsqd.Create("orders", "audit")
			s.nsqd.Create("orders", "billing")
			listedAfter(s, 20*time.Millisecond)
			s.expectNoRequests()
		},
		"or never begins, if nothing is owed": func(s *site) {
			s.declare("tail%23ephemeral")
			s.publish()
			listedAfter(s, 20*time.Millisecond)
		},
		"when the nsqd refuses a call, and then holds none of its topics": func(s *site) {
			s.declare("audit", "billing")
			s.setLinks(simnet.Link{RefusedPorts: []uint16{4151}})
			s.publish()
			listedAfter(s, 1300*time.Millisecond)
			s.nsqd.Delete("orders", "")
			time.Sleep(time.Second)
			s.publish()
			listedAfter(s, 20*time.Millisecond)
		},
		"when a call times out": func(s *site) {
			s.declare("audit", "billing")
			s.setLinks(simnet.Link{BlockedPorts: []uint16{4151}})
			s.publish()
			listedAfter(s, 6500*time.Millisecond)
		},
		"when the repair is blocked": func(s *site) {
			s.publish()
			s.whileDown(func() { s.declare("audit"); subscribe(s.start("other"), "local") })
			listedAfter(s, 500*time.Millisecond)
			s.expect(0, untouched)
		},
		"when the quorum is lost, and then holds nothing": func(s *site) {
			s.declare("audit", "billing")
			s.c[1].Kill()
			s.c[2].Kill()
			s.publish()
			listedAfter(s, 3500*time.Millisecond)
			time.Sleep(5 * time.Second)
			s.nsqd = s.start("new")
			s.publish()
			listedAfter(s, 20*time.Millisecond)
		},
		"after a minute, however slow the repair": func(s *site) {
			s.declare("audit", "billing")
			s.slowDown(4500 * time.Millisecond) // Too slow to pause the topic in time.
			s.publish()
			time.Sleep(55 * time.Second)
			s.expectListed(false)
			listedAfter(s, 6*time.Second)
		},
		"without a trace if the nsqd deletes the topic": func(s *site) {
			s.declare("audit", "billing")
			s.publish()
			time.Sleep(500 * time.Millisecond)
			s.nsqd.Delete("orders", "")
			s.expectNoRequests()
			s.expectListed(false)
		},
	})
}

// If the registry took the nsqd's other topics for all, the held one would be new when the nsqd returns.
func TestFirstPingWaitsForHeldTopics(t *testing.T) {
	staysOld := func(pings int) func(*site) {
		return func(s *site) {
			subscribe(s.nsqd, "local")
			s.nsqd = s.StartNsqd(s.AddMachine("unknown"))
			s.publish()
			time.Sleep(3*time.Minute + time.Second) // This is between two of its own PINGs.
			s.slowDown(2 * time.Second)
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			for range pings {
				s.nsqd.Ping()
			}
			s.whileDown(func() {})
			s.expect(15*time.Second, untouched)
		}
	}
	runSites(t, 1, map[string]func(*site){
		"an old topic stays old":     staysOld(1),
		"also after the second PING": staysOld(2),
		"and is passed on after them": func(s *site) {
			s.publish()
			s.whileDown(func() {})
			subscribe(s.start("other"), "audit", "billing")
			s.nsqd.Delete("orders", "")
			s.nsqd.Machine.PowerOff()
			s.nsqd.Stop()
			s.c[0].Kill()
			s.Must(s.c[0].Start())
			s.nsqd.Machine.PowerOn()
			s.Await("it takes writes", func() error { return s.c[0].Post("/channel/create?topic=new&channel=audit") })
			s.boot(s.nsqd.Machine, func() { s.nsqd.Publish("new", 1) })
			s.nsqd.Ping()
			time.Sleep(7 * time.Second)
			state, _ := s.c[0].Inspect()
			for session := range state.Registry.Sessions {
				if session.Orphan && session.Producer.Address == s.nsqd.Name() {
					s.Errorf("the nsqd's old session remains")
				}
			}
		},
	})
}

// stopHalfway stops the nsqd while a repair has its topic paused, and has created only audit.
func (s *site) stopHalfway() {
	s.halfway(func(*simulation.Replica) { s.setLinks(simnet.Link{RefusedPorts: []uint16{4151}}) })
	s.nsqd.Stop()
	s.Heal()
	time.Sleep(3 * time.Second)
}

func TestPauseFollowsItsNsqd(t *testing.T) {
	runSites(t, 3, map[string]func(*site){
		"to another name": func(s *site) {
			s.stopHalfway()
			s.boot(s.AddMachine("renamed"))
			s.expect(10*time.Second, repaired)
			time.Sleep(4 * time.Second)
			s.expectPauses(0)
		},
		"with the pauses of its other topics, which show nothing by themselves": func(s *site) {
			s.nsqd.Create("complete", "audit")
			s.nsqd.Create("running", "audit")
			s.nsqd.SetPaused("complete", true)
			time.Sleep(time.Second)
			for _, topic := range []string{"complete", "running"} {
				s.Must(s.c[0].Post("/topic/record-pause?id=1&node=nsqd:4151&topic=" + topic))
			}
			s.stopHalfway()
			s.boot(s.AddMachine("renamed"))
			s.expect(15*time.Second, repaired)
			if s.expectPauses(0); s.nsqd.Messages("complete").Paused {
				s.Errorf("a topic stays paused")
			}
		},
		"but not to one that was running, and that an operator has paused": func(s *site) {
			other := s.start("other")
			subscribe(other, "audit")
			other.SetPaused("orders", true)
			other.Intercept(func(r *http.Request, serve func()) {
				if r.Method == http.MethodGet || r.URL.Path == "/topic/unpause" {
					serve()
				}
			})
			s.Must(s.c[0].Post("/channel/delete?topic=orders&channel=audit"))
			s.redeclare("audit")
			time.Sleep(5 * time.Second)
			s.stopHalfway()
			s.nsqd = other
			s.expect(time.Minute, "audit:0 paused")
		},
		"nor to one that restarts with all channels and an operator's pause": func(s *site) {
			s.declare("audit", "billing")
			other := s.start("other")
			subscribe(other, "audit", "billing")
			other.SetPaused("orders", true)
			s.stopHalfway()
			other.Stop()
			s.nsqd = other
			s.boot(other.Machine)
			s.expect(time.Minute, "audit:0 billing:0 paused")
			s.expectPauses(1)
		},
		"nor to a known one that restarts with an operator's pause, and lacks a channel": func(s *site) {
			other := s.start("other")
			subscribe(other, "local")
			subscribe(s.start("third"), "foreign")
			other.SetPaused("orders", true)
			s.stopHalfway()
			other.Stop()
			s.nsqd = other
			s.boot(other.Machine)
			s.expect(time.Minute, "audit:0 billing:0 local:0 paused")
		},
		"nor to one that appears much later": func(s *site) {
			s.stopHalfway()
			time.Sleep(16 * time.Minute)
			s.boot(s.AddMachine("renamed"))
			s.expect(time.Minute, "audit:0 billing:0 10 waiting paused")
		},
		"nor to an empty nsqd at its address, which is repaired and then left alone": func(s *site) {
			s.stopHalfway()
			old := s.nsqd.Machine
			address := old.Addr().String()
			old.SetAddrs("10.9.9.9")
			m := s.AddMachine("successor")
			m.SetAddrs(address)
			s.nsqd = s.StartNsqd(m, s.c.TCPAddresses()...)
			time.Sleep(15 * time.Second)
			s.publish()
			s.expect(5*time.Second, repaired)
			s.nsqd.SetPaused("orders", true)
			s.expectNoRequests()
		},
	})
}
