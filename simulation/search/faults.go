package search

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// fault is the record of an injected fault. The checks use these records to decide which promises
// apply.
type fault struct {
	group *group
	// links holds the directed links that the fault changes.
	links map[[2]*node]simnet.Link
	// side holds the nodes that a network fault is aimed at.
	side []*node
	// clients holds the machines whose connections to the nodes in side are affected, and clientLinks the
	// links that the fault changes to that end.
	clients     []*simnet.Machine
	clientLinks map[[2]*simnet.Machine]simnet.Link
	// disks and resolvers hold the nodes whose disks or DNS queries the fault affects.
	disks     []*node
	resolvers []*node
	began     time.Time
	// ended is zero while the fault is active.
	ended time.Time
}

// inject records a fault and applies its links.
func (g *group) inject(f *fault) *fault {
	f.group = g
	f.began = time.Now()
	g.faults = append(g.faults, f)
	g.applyLinks()
	return f
}

// disturb records a fault that changes no link, disk or resolver. A step that stops daemons calls
// it so that the checks know about the disruption.
func (g *group) disturb() *fault { return g.inject(&fault{}) }

func (f *fault) end() {
	f.ended = time.Now()
	if len(f.links) > 0 || len(f.clientLinks) > 0 {
		f.group.Logf("the network fault from %s ago ends", time.Since(f.began))
		f.group.applyLinks()
	}
	f.group.endStrandings()
}

// applyLinks sets every link to the combination of the active faults.
func (r *run) applyLinks() {
	links := make(map[[2]*simnet.Machine]simnet.Link)
	for _, f := range r.faults {
		if !f.ended.IsZero() {
			continue
		}
		for nodes, l := range f.links {
			ends := [2]*simnet.Machine{nodes[0].Machine, nodes[1].Machine}
			links[ends] = combine(links[ends], l)
		}
		for ends, l := range f.clientLinks {
			links[ends] = combine(links[ends], l)
		}
	}
	r.Net.Heal()
	for ends, l := range links {
		l.Delay += r.plan.Latency
		r.Net.SetOneWay(ends[0], ends[1], l)
	}
}

func combine(a, b simnet.Link) simnet.Link {
	return simnet.Link{
		Delay:         max(a.Delay, b.Delay),
		Jitter:        max(a.Jitter, b.Jitter),
		Loss:          max(a.Loss, b.Loss),
		Bandwidth:     cmp.Or(a.Bandwidth, b.Bandwidth),
		MTU:           cmp.Or(a.MTU, b.MTU),
		Down:          a.Down || b.Down,
		NoUDP:         a.NoUDP || b.NoUDP,
		BlockedPorts:  slices.Concat(a.BlockedPorts, b.BlockedPorts),
		FilteredPorts: slices.Concat(a.FilteredPorts, b.FilteredPorts),
		RefusedPorts:  slices.Concat(a.RefusedPorts, b.RefusedPorts),
		Proxy:         cmp.Or(a.Proxy, b.Proxy),
	}
}

// anyFault reports whether a matching fault was active in the group at any point since the given time.
func (g *group) anyFault(since time.Time, matches func(*fault) bool) bool {
	return slices.ContainsFunc(g.faults, func(f *fault) bool {
		return f.group == g && (f.ended.IsZero() || !f.ended.Before(since)) && matches(f)
	})
}

// aftermath is how long a fault's effects may persist after the fault has ended, because of TCP's
// backoff and gossip delays.
const aftermath = 15 * time.Second

// undisturbed reports whether the group has been free of faults since the given time. ownFault is
// ignored.
func (g *group) undisturbed(since time.Time, ownFault *fault) bool {
	since = since.Add(-aftermath)
	return !g.doomed && g.lastAccident.Before(since) && !g.anyFault(since, func(f *fault) bool { return f != ownFault })
}

// changedSince reports whether a fault has begun or ended since the given time.
func (g *group) changedSince(since time.Time) bool {
	return g.anyFault(since, func(f *fault) bool { return f.began.After(since) || f.ended.After(since) })
}

func (g *group) hadDiskFault(n *node, since time.Time) bool {
	return g.anyFault(since, func(f *fault) bool { return slices.Contains(f.disks, n) })
}

// Raft must work as usual over a link with up to this delay or packet loss.
const (
	mildDelay = 50 * time.Millisecond
	mildLoss  = 0.05
)

// impaired reports whether a fault may have hindered Raft's traffic between two nodes. An outage of DNS or
// gossip counts only if the addresses that the nodes know may be missing or wrong.
func (g *group) impaired(a, b *node, since time.Time) bool {
	return g.anyFault(since, func(f *fault) bool {
		needsAddress := g.hasMoved || latest(a.upSince, b.upSince).After(f.began.Add(-aftermath))
		for _, ends := range [][2]*node{{a, b}, {b, a}} {
			l, affected := f.links[ends]
			hitsGossip := l.NoUDP || slices.Contains(l.BlockedPorts, gossipPort)
			mild := (l.Delay > 0 && l.Delay <= mildDelay) || (l.Loss > 0 && l.Loss <= mildLoss)
			hitsDNS := slices.Contains(f.resolvers, ends[0])
			if (affected && !hitsGossip && !mild) || (needsAddress && (hitsGossip || hitsDNS)) {
				return true
			}
		}
		return false
	})
}

// blocked reports whether a fault may have hidden one node from another. A delay of up to 300 ms does
// not count, because replicas must tolerate it.
func (g *group) blocked(from, to *node, since time.Time) bool {
	return g.anyFault(since, func(f *fault) bool {
		for _, ends := range [][2]*node{{from, to}, {to, from}} {
			if l, affected := f.links[ends]; affected && (l.Delay == 0 || l.Delay > 300*time.Millisecond) {
				return true
			}
		}
		return slices.Contains(f.resolvers, from)
	})
}
