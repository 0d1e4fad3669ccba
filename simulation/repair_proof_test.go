package simulation_test

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// evictDeletions deletes so many channels of another topic that the history forgets all earlier deletions.
func (s *site) evictDeletions() {
	busy := s.start("busy")
	for _, change := range []func(topic, channel string){busy.Create, busy.Delete} {
		for i := range history.Kept {
			change("other", strconv.Itoa(i))
		}
		time.Sleep(20 * time.Second)
	}
}

func (s *site) expectWarning(want bool) {
	time.Sleep(9 * time.Second)
	s.expectFinding(diag.TopicWaiting, want)
}

func TestWhatADeletionOnAnNsqdProves(t *testing.T) {
	runSites(t, 1, map[string]func(*site){
		"a deleted topic deletes none of its channels": func(s *site) {
			s.declare("audit", "billing")
			other := s.start("other")
			subscribe(other, "audit", "billing")
			other.Delete("orders", "")
			time.Sleep(time.Second)
			s.publish()
			s.expect(2*time.Second, repaired)
		},
		"a channel stays deleted if its topic is deleted later": func(s *site) {
			s.declare("audit", "retired")
			other := s.start("other")
			subscribe(other, "audit", "retired")
			other.Delete("orders", "retired")
			time.Sleep(5 * time.Second)
			other.Delete("orders", "")
			s.publish()
			s.expect(5*time.Second, untouched)
		},
		"a channel stays deleted when the history forgets that": func(s *site) {
			s.declare("retired")
			subscribe(s.nsqd, "retired")
			s.nsqd.Delete("orders", "retired")
			s.evictDeletions()
			s.expectWarning(false)
			s.whileDown(func() { s.declare("audit") })
			s.expect(5*time.Second, "")
		},
		"channels that are in use again still cause a warning": func(s *site) {
			other := s.start("other")
			subscribe(other, "audit", "billing")
			other.Delete("orders", "audit")
			other.Delete("orders", "billing")
			time.Sleep(time.Second)
			subscribe(other, "audit", "billing")
			s.publish()
			s.expectWarning(true)
		},
		"but not on the nsqd that has deleted them": func(s *site) {
			subscribe(s.start("other"), "local1", "local2")
			subscribe(s.nsqd, "local1", "local2")
			s.nsqd.Delete("orders", "local1")
			s.nsqd.Delete("orders", "local2")
			s.expectWarning(false)
		},
	})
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

// moveBetweenReplicas connects the nsqd to the first replica alone, and stops it while that replica is cut off, which
// leaves it listed. The nsqd then starts at the second replica, as it could behind a load balancer.
func (s *site) moveBetweenReplicas(whileUp, whileDown func()) {
	s.nsqd.Stop()
	earlier := s.StartNsqd(s.AddMachine("balanced"), s.c[0].TCPAddress())
	subscribe(earlier, "billing")
	time.Sleep(2 * time.Minute)
	whileUp()
	s.Partition(s.c[0])
	time.Sleep(5 * time.Second)
	earlier.Stop()
	s.Heal()
	time.Sleep(10 * time.Second)
	whileDown()
	s.nsqd = s.StartNsqd(earlier.Machine)
	s.nsqd.Load(earlier)
	s.nsqd.SetLookupds(s.c[1].TCPAddress())
	time.Sleep(2 * time.Second)
	s.publish()
}

func TestDeclarationWhileAStoppedNsqdIsStillListed(t *testing.T) {
	runSites(t, 3, map[string]func(*site){
		"the nsqd returns within the grace period": func(s *site) {
			s.moveBetweenReplicas(func() {}, func() { s.declare("audit") })
			s.expect(time.Second, repaired)
		},
		"the nsqd returns after it": func(s *site) {
			s.moveBetweenReplicas(func() {}, func() {
				s.declare("audit")
				time.Sleep(3 * time.Minute)
			})
			s.expect(time.Second, repaired)
		},
		"an earlier declaration is no proof": func(s *site) {
			s.moveBetweenReplicas(func() { s.declare("audit") }, func() {})
			s.expect(5*time.Second, "billing:10")
		},
		// The replicas notice the end of the old connections only after the nsqd has returned.
		"a reboot begins no lasting absence": func(s *site) {
			subscribe(s.nsqd, "billing")
			time.Sleep(time.Minute)
			s.nsqd.Machine.PowerOff()
			s.whileDown(s.nsqd.Machine.PowerOn)
			time.Sleep(time.Minute)
			s.declare("retired")
			subscribe(s.nsqd, "retired")
			s.nsqd.SetLookupds()
			time.Sleep(time.Second)
			s.nsqd.Delete("orders", "retired")
			time.Sleep(time.Second)
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			s.expect(5*time.Second, "billing:0")
		},
	})
}
