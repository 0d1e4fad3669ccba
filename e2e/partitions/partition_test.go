package partitions

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// reconnectTime is how long an nsqd may take to reconnect. It notices the lost connection at one
// PING and reconnects at the next.
const reconnectTime = 32 * time.Second

// TestIsolatedReplica partitions a replica from its peers, but not from its four nsqds, until it
// closes their connections. The nsqds know no other replica, and must stay listed throughout.
func TestIsolatedReplica(t *testing.T) {
	eachRole(t, func(s *scene, r *fleet.Replica) {
		s.nsqds(4, r)
		heal := s.cut(s.Isolate(r))
		s.hold(32 * time.Second) // the isolation timeout is 30 s
		_, err := fleet.Until(s.ctx, recoveryTimeout, func() error { return s.isolated(r) })
		s.must(err)
		s.hold(time.Second)
		heal()
		s.hold(35 * time.Second)
		s.noneMissing()
	})
}

// eachRole runs test against the leader of three replicas, and against a follower.
func eachRole(t *testing.T, test func(s *scene, r *fleet.Replica)) {
	t.Parallel()
	for role, leader := range map[string]int{"leader": 0, "follower": 1} {
		t.Run(role, func(t *testing.T) {
			s := newScene(t, 3)
			s.must(s.Lead(s.ctx, s.Replicas[leader]))
			test(s, s.Replicas[0])
		})
	}
}

// TestIsolatedReplicaAndNsqds partitions a replica from both its peers and its nsqds.
func TestIsolatedReplicaAndNsqds(t *testing.T) {
	s := newScene(t, 3)
	r1 := s.Replicas[0]
	nsqds := s.nsqds(4, r1)
	links := s.Isolate(r1)
	for _, n := range nsqds {
		links = append(links, netlab.Between(r1.Node, n.Node)...)
	}
	heal := s.cut(links)
	s.hold(20 * time.Second)
	heal()
	s.hold(reconnectTime)
	s.noneMissing()
}

// TestIsolatedNsqds cuts only the links between the nsqds and their replica.
func TestIsolatedNsqds(t *testing.T) {
	s := newScene(t, 3)
	r1 := s.Replicas[0]
	var links netlab.Links
	for _, n := range s.nsqds(4, r1) {
		links = append(links, netlab.Between(r1.Node, n.Node)...)
	}
	heal := s.cut(links)
	s.hold(20 * time.Second)
	heal()
	s.hold(reconnectTime)
	s.noneMissing()
}

// TestOneWayPartition drops the traffic between the nsqds' replica and its peers in one direction
// only.
func TestOneWayPartition(t *testing.T) {
	t.Parallel()
	for name, oneWay := range map[string]func(a, b *netlab.Node) netlab.Links{
		"outbound": netlab.OneWay,
		"inbound":  func(a, b *netlab.Node) netlab.Links { return netlab.OneWay(b, a) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, 3)
			r1 := s.Replicas[0]
			s.nsqds(4, r1)
			var links netlab.Links
			for _, other := range fleet.Nodes(s.Others(r1)...) {
				links = append(links, oneWay(r1.Node, other)...)
			}
			heal := s.cut(links)
			s.hold(20 * time.Second)
			heal()
			s.hold(reconnectTime)
			s.noneMissing()
		})
	}
}
