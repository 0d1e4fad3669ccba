package search

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// change sends a command that may change the membership, and checks that a rejection changes nothing.
func (t *task) change(at *node, target string) error {
	t.observe()
	// A recovery may give the group a new cluster ID before the response arrives.
	cluster := t.id
	id, before, alone := at.inspection.ID, t.ledger.committed(cluster), t.activeCommands == 0
	// An earlier request to leave outlasts its client if the disk hangs.
	wasLeaving := at.inspection.Left
	frozen, accepted := t.membershipIsFrozen(), t.acceptedCommands
	f, began := t.disturb(), time.Now()
	defer f.end()
	t.activeCommands++
	err := at.command(target)
	t.activeCommands--
	if !isRejection(err) {
		t.acceptedCommands++
		t.lastAccepted = time.Now()
		return err
	}
	t.observe()
	// Skip the check if a concurrent or recently accepted command may have changed the membership.
	if !alone || t.activeCommands > 0 || t.acceptedCommands != accepted || began.Sub(t.lastAccepted) < aftermath {
		return err
	}
	after := t.ledger.committed(cluster)
	if frozen && !t.hasNewcomer(before.servers) {
		t.verify(checkRejections, maps.Equal(before.servers, after.servers),
			"%s was rejected, but the servers changed from %v to %v", target, before.servers, after.servers)
	}
	if at.upFor(began) && at.inspection.ID == id && !wasLeaving && at.isMember() {
		t.verify(checkRejections, !at.inspection.Left, "%s was rejected, but %s is leaving", target, at)
	}
	return err
}

// membershipIsFrozen reports whether the leader has no reason to change the membership by itself.
// That is the case if every node already has its intended role and the leader would not remove a
// dead voter.
func (g *group) membershipIsFrozen() bool {
	servers := g.ledger.committed(g.id).servers
	for _, n := range g.nodes {
		if votes, in := servers[n.inspection.ID]; !in || votes == n.reader {
			return false
		}
	}
	return g.removesSlowly() || countVoters(servers)%2 == 1
}

// leave tells all targets to leave at the same time.
func (t *task) leave() {
	defer t.operate()()
	t.together(t.targets(), t.leaveAt)
}

func (t *task) leaveAt(n *node) {
	target := "/cluster/leave"
	if t.Variant == "by force" {
		target += "?force=true"
	}
	id, cluster := n.inspection.ID, n.inspection.Cluster
	n.mayLeave = true
	var left, unknown bool
	t.together(slices.Repeat([]*node{n}, t.repeats()), func(n *node) {
		err := t.change(n, target)
		left = left || err == nil
		unknown = unknown || (err != nil && !isRejection(err))
	})
	if !left {
		if unknown {
			t.sleep(aftermath) // The leader may still carry the request out.
		}
		return
	}
	t.checkRemoved(cluster, n.Name()+" has left", id)
	_ = t.await(5*time.Second, func() error {
		if n.observe(); n.inspection.ID == id {
			return fmt.Errorf("%s has not restarted", n)
		}
		return nil
	})
	switch {
	case t.Variant == "and rejoin":
		_ = t.change(n, "/cluster/join?address="+t.anyNode().GossipAddress())
	case len(t.voters()) > 1 && n.claim():
		n.retire("SIGTERM")
	}
}

// checkRemoved fails if a replica whose removal was acknowledged is still in the configuration.
func (g *group) checkRemoved(cluster, what, id string) {
	_, in := g.ledger.committed(cluster).servers[id]
	g.verify(checkRemovals, !in, "%s, but %.8s is still a server", what, id)
}

// remove requests the removal of all targets concurrently, whether they are dead or not.
func (t *task) remove() {
	t.together(t.targets(), func(n *node) {
		for range t.repeats() {
			began, id, cluster := time.Now(), n.inspection.ID, t.id
			since, down := began.Add(-aftermath), !n.Running()
			_, member := t.ledger.committed(cluster).servers[id]
			starts := n.starts
			err := t.change(t.anyNode(), "/cluster/remove?id="+id)
			cutOff := slices.ContainsFunc(t.nodes, func(other *node) bool { return t.impaired(n, other, since) })
			if member && n.upFor(since) && !cutOff && !n.mayLeave && !t.hadDiskFault(n, since) {
				t.verify(checkOnlyDead, err != nil, "%s was removed although it is alive", n)
			}
			// Check only replicas that stayed down: a running one would rejoin.
			if err == nil && member && down && n.starts == starts {
				t.checkRemoved(cluster, n.Name()+" was removed", id)
			}
		}
	})
}

func (t *task) repeats() int {
	if t.Variant == "repeated" {
		return 2
	}
	return 1
}

// transfer requests a transfer to each target at the same time.
func (t *task) transfer() {
	t.together(t.targets(), func(n *node) {
		target := "/cluster/transfer"
		if t.Variant == "to it" {
			target += "?name=" + n.Name()
		}
		_ = t.change(t.anyNode(), target)
	})
}

func (t *task) rotateKeys() {
	for range t.repeats() {
		t.keysRotated = true
		_ = t.change(t.target(), "/cluster/keyring?action=rotate")
	}
}

// join sends /cluster/join to a replica that already belongs to a multi-replica cluster. The
// request must change nothing.
func (t *task) join() {
	defer t.operate()()
	n, cluster := t.target(), t.group
	if t.Variant == "the other cluster" {
		cluster = t.groups[(t.Step.Cluster+1)%len(t.groups)]
	}
	if n.isMember() && len(n.inspection.Servers) > 1 && cluster.installed() && n.claim() {
		_ = t.change(n, "/cluster/join?address="+pick(t.rand, cluster.nodes...).GossipAddress())
		n.checkExit()
		n.release()
	}
}
