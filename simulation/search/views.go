package search

import (
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// A replica that has caught up keeps its view while the registry has an orphan or a tombstone that the view has
// dropped. cluster/DESIGN.md states this cost. This file decides when that can be so, without asking the replica.

// watchViews updates node.viewAllowedAt. Only trouble in the cluster can put a replica on its view, so an orphan or a
// tombstone that comes long after any trouble allows none.
func (g *group) watchViews() {
	now := time.Now()
	healthy := g.isHealthy(now)
	for _, n := range g.nodes {
		if !healthy || (now.Sub(n.viewAllowedAt) <= aftermath && n.mayKeepView()) {
			n.viewAllowedAt = now
		}
	}
}

// mayUseView reports whether the node may have served its view at the given time or since.
func (n *node) mayUseView(since time.Time) bool { return since.Sub(n.viewAllowedAt) <= soon }

// mayKeepView reports whether the node's registry has an orphan or a tombstone that its view may have dropped.
func (n *node) mayKeepView() bool {
	g, registry := n.group, n.inspection.Registry
	for s := range registry.Sessions {
		if d := g.nsqdNamed(s.Producer.Address); s.Orphan && d != nil && !d.hasSettledAt(n) {
			return true
		}
	}
	for tombstone := range registry.Tombstones {
		if n.mayHaveLifted(tombstone) {
			return true
		}
	}
	return false
}

// hasSettledAt reports whether the nsqd is sending PINGs to a node, which supersedes all its orphans.
func (d *nsqd) hasSettledAt(n *node) bool {
	c := d.contact(n)
	return d.isLive() && d.isConnectedTo(n) && c.lastPing.After(c.connectedAt) &&
		time.Since(c.lastPing) <= simulation.PingInterval+soon
}

// mayHaveLifted reports whether a tombstone may have ended in the node's view: its lifetime is over, or the node has
// not had the nsqd's registration all along.
func (n *node) mayHaveLifted(tombstone fsm.Event) bool {
	g := n.group
	producer := entry{Topic: tombstone.Topic, Nsqd: tombstone.Producer.Address}
	o, d := g.orders[producer], g.nsqdNamed(producer.Nsqd)
	if o == nil {
		return false
	}
	// If the order was lost, the registry has the tombstone of an earlier one, whose age is unknown.
	if time.Since(o.began) >= g.setup.tombstoneLifetime() || g.hasLostOrder(producer) {
		return true
	}
	registeredAt, registered := d.contact(n).registered[producer.Topic]
	return d.process == nil || !d.isConnectedTo(n) || !registered || registeredAt.After(o.began) ||
		g.mayBeDeleted(entry{Topic: producer.Topic}, registeredAt) || g.comparedSince.After(registeredAt)
}
