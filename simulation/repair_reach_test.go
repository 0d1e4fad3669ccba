package simulation_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// hiddenMachine uses another machine's network, and has a hostname that is not in DNS.
type hiddenMachine struct{ host.Network }

func (hiddenMachine) Hostname() (string, error) { return "hidden", nil }

// connectThrough registers a topic of an nsqd without a DNS name, which has connected through the machine of s.nsqd.
func (s *site) connectThrough(topic string) {
	h := s.nsqd.Machine.NewProcess().Host()
	h.Network = hiddenMachine{h.Network}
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

func TestRepairDoesNotWaitForDNS(t *testing.T) {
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
