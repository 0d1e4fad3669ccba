package simulation_test

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// redeclare declares a channel as lookupctl does, but leaves the nsqds to the replicas.
func (s *site) redeclare(channel string) {
	url := "http://" + s.c.Running()[0].HTTPAddress() + "/channel/create?topic=orders&channel=" + channel
	request, err := http.NewRequestWithContext(s.Context(), http.MethodPost, url, nil)
	s.Must(err)
	request.Header.Set(api.DeclareHeader, "true")
	client := http.Client{Transport: &http.Transport{DialContext: s.Operator.NewProcess().DialContext}}
	defer client.CloseIdleConnections()
	response, err := client.Do(request)
	s.Must(err)
	if response.Body.Close(); response.StatusCode != http.StatusOK {
		s.Fatalf("the declaration got %s", response.Status)
	}
}

// overflowHistory makes the history forget all earlier creations and deletions of channels.
func (s *site) overflowHistory() {
	busy := s.start("busy")
	for _, change := range []func(topic, channel string){busy.Create, busy.Delete} {
		for i := range history.Kept {
			change("other", strconv.Itoa(i))
		}
		time.Sleep(20 * time.Second)
	}
}

// expectNoRequests checks that the replicas leave the nsqd alone.
func (s *site) expectNoRequests() {
	var requests atomic.Int32
	s.nsqd.Intercept(func(_ *http.Request, serve func()) { requests.Add(1); serve() })
	if time.Sleep(time.Minute); requests.Load() > 0 {
		s.Errorf("the nsqd got %d requests", requests.Load())
	}
}

func (s *site) expectChannels(want string) {
	response, err := s.c.Running()[0].Get("/channels?topic=orders")
	if s.Must(err); string(response.Body) != want {
		s.Errorf("the registry has %s, want %s", response.Body, want)
	}
}

func TestDeclaredChannelReachesEveryNsqd(t *testing.T) {
	runSites(t, 3, map[string]func(*site){
		"a running one": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.declare("audit")
			s.expect(300*time.Millisecond, "audit:0 billing:0")
			s.expectNoRequests()
		},
		"a running one, while a fleet is connecting": func(s *site) {
			subscribe(s.nsqd, "billing")
			fleet := s.AddMachine("fleet").NewProcess().Host()
			for range 101 {
				for _, r := range s.c {
					_, err := simulation.Identify(s.Context(), fleet, r.TCPAddress())
					s.Must(err)
				}
			}
			s.declare("audit")
			s.expect(1100*time.Millisecond, "audit:0 billing:0")
		},
		"a running one, if the registry had the channel": func(s *site) {
			subscribe(s.nsqd, "billing")
			subscribe(s.start("other"), "audit")
			s.declare("declared")
			time.Sleep(time.Second)
			s.redeclare("audit")
			s.expect(300*time.Millisecond, "audit:0 billing:0 declared:0")
		},
		"one that returns late, when the history has forgotten": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.whileDown(func() { s.declare("audit"); s.overflowHistory(); time.Sleep(15 * time.Minute) })
			s.expect(300*time.Millisecond, "audit:0 billing:0")
		},
		"one that returns under another name": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.nsqd.Stop()
			s.declare("audit")
			s.boot(s.AddMachine("renamed"))
			s.expect(300*time.Millisecond, "audit:0 billing:0")
		},
		"one that returns empty while its old connections hold the channels": func(s *site) {
			s.declare("audit", "billing")
			subscribe(s.nsqd, "audit", "billing")
			time.Sleep(5 * time.Second)
			s.crashAndReturnEmpty()
			s.publish()
			s.expect(time.Second, repaired)
		},
		"one that returns after a rolling restart": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.whileDown(func() {
				s.declare("audit")
				for _, r := range s.c {
					s.Must(r.Stop())
					s.Must(r.Start())
				}
				time.Sleep(10 * time.Second)
			})
			s.expect(time.Second, "audit:0 billing:0")
		},
		"after its topic was deleted on another nsqd": func(s *site) {
			s.declare("audit", "billing")
			other := s.start("other")
			subscribe(other, "audit", "billing")
			subscribe(s.nsqd, "billing")
			s.nsqd.Delete("orders", "")
			time.Sleep(time.Second)
			s.expect(time.Second, "")
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"with the backlog, if a script declares them one by one": func(s *site) {
			s.publish()
			time.Sleep(2 * time.Second)
			s.declare("audit")
			s.expect(4*time.Second, untouched)
			s.declare("billing")
			s.expect(4*time.Second, untouched)
			s.expect(2*time.Second, repaired)
		},
		"but only after the consumer of an undeclared channel has taken the backlog": func(s *site) {
			s.publish()
			subscribe(s.start("other"), "billing")
			s.declare("audit")
			s.expectNoRequests()
			s.expect(0, untouched)
			subscribe(s.nsqd, "billing")
			s.expect(300*time.Millisecond, "audit:0 billing:10")
		},
		"and the registry, if it was deleted only there": func(s *site) {
			subscribe(s.nsqd, "audit", "retired")
			for _, channel := range []string{"audit", "retired"} {
				s.Must(s.c[0].Post("/channel/delete?topic=orders&channel=" + channel))
			}
			s.redeclare("audit")
			s.expectNoRequests()
			s.expectChannels(`{"channels":["audit"]}`)
			state, _ := s.c[0].Inspect()
			for topic, nsqd := range state.Registry.MayBeOwed("orders") {
				s.Errorf("the registry takes %s for incomplete on %s", topic, nsqd)
			}
		},
	})
}

func TestDropSuspendsADeclaration(t *testing.T) {
	// dropped leaves the nsqd with billing, after it has deleted the declared channel retired.
	dropped := func(s *site) {
		subscribe(s.nsqd, "billing")
		s.declare("retired")
		s.expect(time.Second, "billing:0 retired:0")
		s.nsqd.Delete("orders", "retired")
	}
	runSites(t, 3, map[string]func(*site){
		"on its nsqd, whatever the history forgets": func(s *site) {
			dropped(s)
			s.overflowHistory()
			s.declare("retired")
			s.whileDown(func() {})
			s.expectNoRequests()
		},
		"on an nsqd that was away": func(s *site) {
			other := s.start("other")
			subscribe(other, "billing")
			other.Stop()
			dropped(s)
			time.Sleep(time.Second)
			s.nsqd = other
			s.boot(other.Machine)
			s.expect(5*time.Second, "billing:0")
		},
		"until the next declaration": func(s *site) {
			dropped(s)
			s.expect(5*time.Second, "billing:0")
			s.redeclare("retired")
			s.expect(time.Second, "billing:0 retired:0")
		},
		"if the nsqd sends it on a new connection": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.declare("retired")
			time.Sleep(time.Second)
			for _, r := range s.c {
				s.Net.ResetConnections(r.Machine, s.nsqd.Machine)
			}
			s.nsqd.Ping()
			time.Sleep(10 * time.Millisecond)
			s.nsqd.Delete("orders", "retired")
			s.expect(time.Minute, "billing:0")
		},
		"if the registry never got the REGISTER or the UNREGISTER": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.declare("retired")
			time.Sleep(time.Second)
			s.nsqd.SetLookupds()
			s.c[1].Kill()
			s.c[2].Kill()
			time.Sleep(10 * time.Second)
			s.nsqd.SetLookupds(s.c[0].TCPAddress())
			time.Sleep(time.Second)
			s.nsqd.Delete("orders", "retired")
			time.Sleep(time.Second)
			s.Must(s.c[1].Start())
			s.expect(20*time.Second, "billing:0")
			s.nsqd.SetLookupds(s.c[1].TCPAddress())
			s.expect(20*time.Second, "billing:0")
		},
		"while the UNREGISTER is still on its way": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.declare("retired")
			time.Sleep(time.Second)
			s.nsqd.SetHung(true)
			s.nsqd.Delete("orders", "retired")
			s.declare("audit")
			s.expect(time.Second, "audit:0 billing:0")
		},
	})
}

func TestDeletionOfATopicDropsNoChannel(t *testing.T) {
	cases := make(map[string]func(*site))
	for name, order := range map[string][]int{"first": {2, 0, 1}, "in between": {0, 2, 1}, "last": {0, 1, 2}} {
		cases["if the topic is unregistered "+name] = func(s *site) {
			s.declare("audit", "billing")
			subscribe(s.nsqd, "audit", "billing")
			s.nsqd.DeleteInOrder("orders", "", order)
			time.Sleep(time.Second)
			s.publish()
			s.expect(2*time.Second, repaired)
		}
	}
	runSites(t, 3, cases)
}

// crashAndReturnEmpty replaces the nsqd with one that has no data, without closing its connections.
func (s *site) crashAndReturnEmpty() {
	m := s.nsqd.Machine
	m.PowerOff()
	s.nsqd.Stop()
	m.PowerOn()
	s.bootEmpty()
}

// bootEmpty replaces the stopped nsqd with one that has no data, and has not sent a PING yet.
func (s *site) bootEmpty() {
	s.nsqd = s.StartNsqd(s.nsqd.Machine)
	s.nsqd.SetLookupds(s.c.TCPAddresses()...)
}

func TestNewTopicGetsWhatItsFetchWouldHaveGiven(t *testing.T) {
	runSites(t, 3, map[string]func(*site){
		"on an nsqd that has returned empty": func(s *site) {
			subscribe(s.nsqd, "audit", "billing")
			s.nsqd.Stop()
			time.Sleep(time.Second)
			s.bootEmpty()
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"even while its old connections hold the channels": func(s *site) {
			subscribe(s.nsqd, "audit", "billing")
			time.Sleep(5 * time.Second)
			s.crashAndReturnEmpty()
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"but not if the same process has deleted them unheard": func(s *site) {
			subscribe(s.nsqd, "retired")
			time.Sleep(5 * time.Second)
			s.nsqd.SetHung(true)
			s.nsqd.Delete("orders", "retired")
			s.publish()
			session, err := simulation.Identify(s.Context(), s.nsqd.Machine.NewProcess().Host(), s.c[0].TCPAddress())
			s.Must(err)
			s.Must(session.Command("REGISTER orders"))
			s.expect(15*time.Second, untouched)
		},
		"a channel that was deleted on one nsqd, and is in use again": func(s *site) {
			other, third := s.start("other"), s.start("third")
			subscribe(other, "audit", "billing")
			subscribe(third, "audit", "billing")
			other.Delete("orders", "audit")
			time.Sleep(time.Second)
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"after its nsqd has reconnected before a repair was possible": func(s *site) {
			subscribe(s.start("other"), "audit", "billing")
			s.nsqd.Intercept(func(*http.Request, func()) {})
			s.publish()
			s.expect(5*time.Second, untouched)
			s.expectListed(true)
			s.whileDown(func() {})
			s.expect(2*time.Second, repaired)
		},
		"if it was created while all replicas were down": func(s *site) {
			subscribe(s.start("other"), "audit", "billing")
			for _, r := range s.c {
				r.Kill()
			}
			s.publish()
			s.Must(s.c[0].Start())
			s.expect(time.Minute, untouched)
			s.Must(s.c[1].Start())
			s.expect(20*time.Second, repaired)
		},
		"if its consumer's channel overtakes it": func(s *site) {
			subscribe(s.start("other"), "audit", "billing")
			s.nsqd.SetLookupds()
			session, err := simulation.Identify(s.Context(), s.nsqd.Machine.NewProcess().Host(), s.c[0].TCPAddress())
			s.Must(err)
			s.Must(session.Command("PING"))
			subscribe(s.nsqd, "billing")
			s.Must(session.Command("REGISTER orders billing"))
			s.expect(2*time.Second, "audit:0 billing:0")
		},
	})
}
