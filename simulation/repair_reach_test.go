package simulation_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// renamedMachine uses a machine's network under another hostname.
type renamedMachine struct {
	host.Network
	name string
}

func (m renamedMachine) Hostname() (string, error) { return m.name, nil }

// connectThrough registers a topic of an nsqd without a DNS name, which has connected through the machine of s.nsqd.
func (s *site) connectThrough(topic string) {
	h := s.nsqd.Machine.NewProcess().Host()
	h.Network = renamedMachine{h.Network, "hidden"}
	session, err := simulation.Identify(s.Context(), h, s.c[0].TCPAddress())
	s.Must(err)
	s.Must(session.Command("REGISTER " + topic))
}

// expectRequests publishes to a declared topic, and checks that the nsqd gets no repair, and how often it is called.
func (s *site) expectRequests(want int32) {
	var requests atomic.Int32
	s.nsqd.Intercept(func(_ *http.Request, serve func()) { requests.Add(1); serve() })
	s.publish()
	if s.expect(10*time.Second, untouched); requests.Load() != want {
		s.Errorf("the nsqd got %d requests, want %d", requests.Load(), want)
	}
}

func TestNsqdIsCalledWhereItConnectedFrom(t *testing.T) {
	runSites(t, 1, map[string]func(*site){
		"the name has the old address": func(s *site) {
			subscribe(s.nsqd, "billing")
			s.whileDown(func() { s.declare("audit"); s.nsqd.Machine.SetAddrs("10.9.9.9") })
			s.expect(time.Second, "audit:0 billing:0")
		},
		"the name is not there yet": func(s *site) {
			s.Net.SetName("nsqd")
			s.declare("audit", "billing")
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"the name leads to another machine": func(s *site) {
			other := s.StartNsqd(s.AddMachine("other"))
			other.Intercept(func(r *http.Request, _ func()) { s.Errorf("the other machine got the request %s", r.URL) })
			s.Net.SetName("nsqd", other.Machine.Addr().String())
			s.declare("audit", "billing")
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"unless another machine connects from the same address": func(s *site) {
			s.Net.SetName("nsqd")
			s.declare("audit", "billing")
			s.connectThrough("other")
			s.expectRequests(0)
		},
		"or another nsqd responds there": func(s *site) {
			s.nsqd.SetLookupds()
			s.declare("audit", "billing")
			s.connectThrough("orders")
			s.expectRequests(1)
		},
	})
}

// The first message of a declared topic arrives. An nsqd that is not repaired must get no request at all, and its
// topic must be listed at once.
func TestNsqdsThatAreNotCalled(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flag      string
		behindNAT bool
		want      string
	}{
		"turned off":                   {flag: "-create-missing-channels=false", want: untouched},
		"in a trial":                   {flag: "-http-address=127.0.0.1:4161", want: untouched},
		"behind a NAT":                 {flag: "-create-missing-channels=auto", behindNAT: true, want: untouched},
		"behind a NAT, and allowed to": {flag: "-create-missing-channels", behindNAT: true, want: repaired},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, 1, func(w *simulation.World) {
				r := w.AddReplica("r1", c.flag)
				w.Must(r.Start())
				time.Sleep(5 * time.Second)
				s := &site{World: w, c: simulation.Cluster{r}}
				subscribe(s.start("other"), "audit", "billing")
				m := w.AddMachine("nsqd")
				s.nsqd = w.StartNsqd(m)
				s.nsqd.Intercept(func(r *http.Request, serve func()) {
					if serve(); c.want == untouched {
						w.Errorf("the nsqd got the request %s", r.URL)
					}
				})
				from := m.NewProcess().Host()
				if c.behindNAT {
					from = w.AddMachine("nat").NewProcess().Host()
					from.Network = renamedMachine{from.Network, m.Name()}
				}
				session, err := simulation.Identify(w.Context(), from, r.TCPAddress())
				w.Must(err)
				w.Must(session.Command("PING"))
				s.publish()
				w.Must(session.Command("REGISTER orders"))
				s.expect(1500*time.Millisecond, c.want)
				s.expectListed(true)
			})
		})
	}
}

func TestNsqdThatHasTakenOverAnAddressIsNotRepaired(t *testing.T) {
	runSites(t, 1, map[string]func(*site){
		"while the old session lasts": func(s *site) {
			s.declare("audit", "billing")
			s.setLinks(simnet.Link{RefusedPorts: []uint16{4151}})
			s.publish()
			time.Sleep(3 * time.Second)
			address := s.nsqd.Machine.Addr().String()
			s.nsqd.Machine.PowerOff()
			s.nsqd.Machine.SetAddrs("10.9.9.9")
			s.Net.SetName("nsqd", address)
			m := s.AddMachine("stranger")
			m.SetAddrs(address)
			s.nsqd = s.StartNsqd(m)
			s.publish()
			asked := s.at("/info", func(_ *http.Request, serve func()) { serve() })
			s.await(asked)
			s.expect(5*time.Second, untouched)
		},
	})
}
