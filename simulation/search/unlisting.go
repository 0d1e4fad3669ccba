package search

import (
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/nsqlookupd"
)

// The comparison allows a stale listing for a grace period after any trouble. The checks in this file allow none
// once the cluster is healthy again, even if the nsqd still has orphans. They apply to every deployment.

// atOnce is how long a healthy cluster may take to show a change at every replica.
const atOnce = 500 * time.Millisecond

// isHealthy reports whether the cluster has converged, and had got over its last fault by the given time.
func (g *group) isHealthy(since time.Time) bool {
	return g.isFormed(since) && g.undisturbed(since, nil) && g.converged() == nil
}

// isAccountedFor reports whether, by the given time, the replicas knew which of the nsqd's connections had ended.
// A connection whose machine has lost power looks open, to an nsqlookupd too.
func (d *nsqd) isAccountedFor(at time.Time) bool {
	return d.lostPower.IsZero() && d.troubled.Before(at.Add(-atOnce))
}

// checkUnregistered checks that the nsqd loses a name that it deleted at the given time, as soon as it has told
// its lookupds. One acknowledgment is enough, because an UNREGISTER also applies to the nsqd's orphans.
func (d *nsqd) checkUnregistered(process *simulation.Nsqd, name entry, deleted time.Time) {
	g, command := d.group, unregisterCommand(name)
	if !g.isHealthy(deleted) {
		return
	}
	for d.process == process && process.Queued(command) {
		g.sleep(100 * time.Millisecond)
	}
	g.sleep(atOnce)
	applies := func() bool {
		return d.process == process && d.lastCreated[name].Before(deleted) && !d.unregistered[name].Before(deleted) &&
			d.isAccountedFor(deleted) && g.isHealthy(deleted)
	}
	if !applies() {
		return
	}
	d.noteHeard(name, deleted)
	for _, n := range g.nodes {
		g.verify(checkUnregisters, !d.isRegistered(n.inspection.Registry, name),
			"in a healthy cluster, %s still has %s for %s, which deleted it at %s\n    %s",
			n, name, d.name(), g.clock(deleted), g.describeSessions(n))
	}
	if name.Channel != "" {
		return
	}
	s := g.consume(pick(d.random, g.nodes...), nsqlookupd.Listing{Path: "/lookup", Topic: name.Topic})
	if s.served() && applies() {
		g.verifyListing(checkUnregisters, !s.shows[entry{Topic: name.Topic, Nsqd: d.name()}], s,
			"in a healthy cluster, %s lists %s under %s, which it deleted at %s",
			s.node, d.name(), name, g.clock(deleted))
	}
}

// isRegistered reports whether any session of the nsqd has a name in a registry.
func (d *nsqd) isRegistered(registry *fsm.State, name entry) bool {
	return slices.ContainsFunc(d.detail(registry).Sessions, func(s fsm.SessionRow) bool {
		return registry.Registered(d.key(), s.SessionKey, name.Topic, name.Channel)
	})
}

func unregisterCommand(name entry) string {
	return strings.TrimSpace("UNREGISTER " + name.Topic + " " + name.Channel)
}

// stopCleanly stops the nsqd, and checks that closing its connections unlists it.
func (d *nsqd) stopCleanly() {
	g, stopped := d.group, time.Now()
	if slices.ContainsFunc(g.nodes, d.mayLookMovedFrom) {
		d.lookedMoved = stopped
		d.stop()
		return
	}
	expected := g.isHealthy(stopped) && d.isAccountedFor(stopped) && d.closeUnlists()
	d.stop()
	if !expected {
		return
	}
	g.spawn(func() {
		g.sleep(atOnce)
		s := g.consume(pick(d.random, g.nodes...), nsqlookupd.Listing{Path: "/nodes"})
		if s.served() && d.started.Before(stopped) && g.isHealthy(stopped) {
			g.verifyListing(checkCloses, !s.shows[entry{Nsqd: d.name()}], s,
				"in a healthy cluster, %s lists %s, which closed its connections at %s",
				s.node, d.name(), g.clock(stopped))
		}
	})
}

// closeUnlists reports whether a healthy cluster must drop all sessions of the nsqd if it stops now. The nsqd needs
// a connection to close. And the orphan of a connection that broke lasts until the nsqd's first PING.
func (d *nsqd) closeUnlists() bool {
	g := d.group
	registry := g.leader().inspection.Registry
	sessions := d.detail(registry).Sessions
	isOrphan := func(s fsm.SessionRow) bool { return s.Orphan }
	switch {
	case !d.started.Before(time.Now().Add(-atOnce)):
		return false // The sessions may be those of the previous process.
	case !slices.ContainsFunc(sessions, func(s fsm.SessionRow) bool { return !s.Orphan }):
		return false
	case !slices.ContainsFunc(sessions, isOrphan):
		return true
	}
	pinged := slices.ContainsFunc(g.nodes, func(n *node) bool {
		c := d.contact(n)
		return d.isConnectedTo(n) && c.lastPing.After(c.connectedAt) && !d.mayHoldAny(n, c.lastPing)
	})
	return pinged || len(registry.History(history.Filter{Producer: d.name(), Kind: history.NsqdCut})) == 0
}

// mayLookMovedFrom reports whether the node may take the end of the nsqd's connection for the work of a load balancer,
// because it has just been unready, and does not know that it sees all nsqds.
func (d *nsqd) mayLookMovedFrom(n *node) bool {
	return d.isConnectedTo(n) && time.Since(n.unreadyAt) < time.Second+monitorInterval &&
		d.group.setup.WithoutQuorum != api.WithoutQuorumOverlay && n.recollection.sharingFor < learningTime
}

// returnWithOrphans makes an nsqd stop while its sessions become orphans, and return to a healthy cluster within the
// grace period. Then the nsqd deletes a topic that its orphans have, or stops.
func (t *task) returnWithOrphans() {
	d := t.claimNsqd()
	if d == nil {
		return
	}
	defer func() { d.claimed = false }()
	cause, sequel, _ := strings.Cut(t.Variant, ", then ")
	name := entry{Topic: pick(t.rand, "orders", "events", "jobs"), Channel: "c0"}
	d.create(name)
	t.sleep(time.Second)
	if cause == "reset" {
		d.abort()
	} else {
		t.stopDuringCrash(d)
	}
	t.sleep(time.Second)
	d.start()
	if sequel == "PING and stop" {
		t.sleep(time.Second)
		d.ping()
	}
	t.sleep(time.Second)
	switch sequel {
	case "delete a channel":
		d.remove(name)
	case "delete a topic":
		d.remove(entry{Topic: name.Topic})
	default:
		d.stopCleanly()
		t.sleep(2 * atOnce)
		d.start()
	}
}

// stopDuringCrash stops an nsqd while all replicas are down, and waits until they have got over that.
func (t *task) stopDuringCrash(d *nsqd) {
	f := t.disturb()
	crashed := t.nodesWhere((*node).claim)
	for _, n := range crashed {
		n.halt("kill")
	}
	d.stop()
	for _, n := range crashed {
		n.release()
	}
	f.end()
	t.sleep(aftermath)
}
