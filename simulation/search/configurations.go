package search

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// longDead is how long a replica must have been down before the leader's probes are certain to report
// it as dead.
const longDead = 5 * time.Second

// configurationWatch is what watchConfigurations remembers between two samples.
type configurationWatch struct {
	// lastUp holds when each replica ID was last seen running.
	lastUp map[string]time.Time
	// seen holds every set of voters that a replica has had.
	seen map[string]bool
	// lastCommand is when the operator last sent a command that may change the membership.
	lastCommand time.Time
	// settled is the Raft configuration that is expected not to change, or nil. settledIn is the ID of
	// its cluster.
	settled   map[string]bool
	settledIn string
}

// watchConfigurations checks the membership changes that the leaders make.
func (g *group) watchConfigurations() {
	w := &g.configurations
	if w.lastUp == nil {
		w.lastUp = make(map[string]time.Time)
		w.seen = make(map[string]bool)
	}
	committed := g.ledger.committed(g.id)
	for _, n := range g.nodes {
		if n.Running() && !n.paused {
			w.lastUp[n.inspection.ID] = time.Now()
		}
		if n.awaitsDemotion && committed.servers != nil {
			n.awaitsDemotion = committed.servers[n.inspection.ID]
		}
		if n.reader && !n.awaitsDemotion {
			g.verify(checkReaders, !committed.servers[n.inspection.ID], "%s is a voter", n)
		}
	}
	for _, n := range g.members() {
		g.checkNewVoters(n, committed)
	}
	g.checkSettled(committed.servers)
}

// checkNewVoters fails if a node has a new, uncommitted set of voters that lacks a live majority.
func (g *group) checkNewVoters(n *node, committed configuration) {
	w := &g.configurations
	var voters []string
	dead := 0
	for _, id := range slices.Sorted(maps.Keys(n.inspection.Servers)) {
		if !n.inspection.Servers[id] {
			continue
		}
		voters = append(voters, id)
		if up, known := w.lastUp[id]; known && time.Since(up) >= longDead {
			dead++
		}
	}
	key := fmt.Sprint(voters)
	isNew := !w.seen[key] && n.inspection.LastIndex > committed.index &&
		!maps.Equal(n.inspection.Servers, committed.servers)
	w.seen[key] = true
	// A disk fault can delay the leader's configuration entry indefinitely, so the entry may be
	// based on outdated probes.
	delayed := g.anyFault(time.Now().Add(-longDead), func(f *fault) bool { return len(f.disks) > 0 })
	if isNew && committed.servers != nil && !delayed {
		g.verify(checkLiveMajority, dead == 0 || 2*dead < len(voters),
			"%s has a new configuration in which %d of %d voters are dead", n, dead, len(voters))
	}
}

// checkSettled fails if the membership changes although the operator has neither sent a command nor
// added a replica, and no rule allows the leader to act by itself.
func (g *group) checkSettled(servers map[string]bool) {
	w := &g.configurations
	switch {
	case time.Since(w.lastCommand) < requestTimeout+aftermath:
		w.settled = nil
	case w.settled != nil && (w.settledIn != g.id || g.hasNewcomer(w.settled)):
		w.settled = nil
	case w.settled != nil:
		g.verify(checkDeadStay, maps.Equal(w.settled, servers), "the servers changed from %v to %v", w.settled, servers)
	// Require every replica to have the same configuration. Otherwise an earlier change may still
	// commit.
	case g.membershipIsFrozen() && len(servers) == len(g.nodes) &&
		!slices.ContainsFunc(g.nodes, func(n *node) bool { return !maps.Equal(n.inspection.Servers, servers) }):
		w.settled = servers
		w.settledIn = g.id
	}
}

// hasNewcomer reports whether a node is not among the servers, so that the leader may add it.
func (g *group) hasNewcomer(servers map[string]bool) bool {
	return slices.ContainsFunc(g.nodes, func(n *node) bool {
		_, in := servers[n.inspection.ID]
		return !in
	})
}
