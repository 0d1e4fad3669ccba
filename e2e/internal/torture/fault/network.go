package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

const clusterPort = 4162

// cut returns a fault that cuts links.
func cut(s *Scene, what string, links netlab.Links, replicas ...*fleet.Replica) Fault {
	return Fault{
		What:     what,
		Replicas: names(replicas),
		Begin:    func(context.Context) (func() error, error) { return s.Lab.Cut(links) },
	}
}

func one(s *Scene, r *rand.Rand) *fleet.Replica { return s.Replicas[r.IntN(len(s.Replicas))] }

func cutBothWays(s *Scene, r *rand.Rand) Fault { return CutOff(s, one(s, r)) }

// CutOff partitions a replica from its peers, but not from its nsqds.
func CutOff(s *Scene, victim *fleet.Replica) Fault {
	return cut(s, "isolate "+victim.Name(), s.Isolate(victim), victim)
}

func cutOneWay(s *Scene, r *rand.Rand) Fault {
	victim := one(s, r)
	what, way := victim.Name()+" loses outbound packets", netlab.OneWay
	if r.IntN(2) == 0 {
		what, way = victim.Name()+" loses inbound packets", func(a, b *netlab.Node) netlab.Links {
			return netlab.OneWay(b, a)
		}
	}
	var links netlab.Links
	for _, other := range s.Others(victim) {
		links = append(links, way(victim.Node, other.Node)...)
	}
	return cut(s, what, links, victim)
}

// bridge partitions the cluster into two halves, except for one replica that can reach both.
func bridge(s *Scene, r *rand.Rand) Fault {
	hub := one(s, r)
	others := s.Others(hub)
	r.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	var links netlab.Links
	for _, a := range others[:len(others)/2] {
		for _, b := range others[len(others)/2:] {
			links = append(links, netlab.Between(a.Node, b.Node)...)
		}
	}
	return cut(s, "two halves that share only "+hub.Name(), links, others...)
}

// worsen makes a replica's links lossy or slow.
func worsen(s *Scene, r *rand.Rand) Fault {
	if r.IntN(2) == 0 {
		return slow(s, r)
	}
	return lose(s, r)
}

// slow limits a replica's bandwidth to its peers, so that its packets queue up.
func slow(s *Scene, r *rand.Rand) Fault {
	victim, rate, most := one(s, r), 4000<<r.IntN(6), time.Duration(50+r.IntN(450))*time.Millisecond
	return Fault{
		What:     fmt.Sprintf("%s sends the others %d kB/s, up to %v late", victim.Name(), rate/1000, most),
		Replicas: []string{victim.Name()},
		Begin:    func(context.Context) (func() error, error) { return victim.Slow(rate, most) },
	}
}

func lose(s *Scene, r *rand.Rand) Fault {
	victim, percent := one(s, r), 5+r.IntN(45)
	return cut(s, fmt.Sprintf("%d %% of the packets around %s are lost", percent, victim.Name()),
		s.Isolate(victim).Losing(percent), victim)
}

func cutPlane(s *Scene, r *rand.Rand) Fault {
	victim := one(s, r)
	links := s.Isolate(victim)
	switch r.IntN(3) {
	case 0:
		return cut(s, "no UDP around "+victim.Name(), links.Only("udp", 0), victim)
	case 1:
		return cut(s, "no gossip around "+victim.Name(), links.Only("", fleet.GossipPort), victim)
	}
	return cut(s, "no cluster port around "+victim.Name(), links.Only("tcp", clusterPort), victim)
}
