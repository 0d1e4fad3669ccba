package findings

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// joinGrace is how long a new replica may take to join a cluster before that is reported.
const joinGrace = 5 * time.Second

const outsideClusterImpact = "it serves no lookups and accepts no nsqds"

// checkNoCluster reports that this replica has not joined a cluster, or has joined one but has not
// received any of its log yet.
func (c *checker) checkNoCluster() {
	s := &c.Status
	if c.startedWithin(s.ID, joinGrace) {
		return
	}
	f := api.Finding{
		Severity: api.Problem,
		Kind:     NoCluster,
		Where:    []string{s.Name},
		What:     Replica + notInCluster,
		Why:      outsideClusterImpact,
		Do: "the replica keeps trying on its own; " +
			"to make it join an existing cluster, pass the address of any member: `lookupctl join ADDRESS`",
	}
	switch {
	case s.WaitingFor != "":
		f.What += ": " + s.WaitingFor
		if c.Reports[s.ID].Fault == NoCluster {
			f.Do = "waiting will not help; fix the reason for the rejection and restart the replica; " +
				"with systemd: `sudo systemctl restart raftlookupd`"
		}
	case s.ClusterID != "":
		f.What = Replica + noLeaderContact
		f.Do = "it catches up as soon as the leader reaches it; " +
			"to find out what is in the way, on another replica: `lookupctl doctor`"
	case s.Reason != "":
		f.What += ": it " + s.Reason
	}
	if others := c.leaderlessCluster(); s.ClusterID == "" && len(others) > 0 {
		f.Why += fmt.Sprintf("; the cluster of %s has no leader to admit it", joinNames(others))
		f.Do = "start that cluster's other voters; if a majority of them lost their data, " + recoverAdvice
	}
	c.add(f)
}

// The finding and the summary describe a replica without a role in the same words.
const (
	notInCluster    = " has not joined a cluster"
	noLeaderContact = " has not heard from its cluster's leader yet"
)

// checkUnknownReplicas reports replicas that appear in gossip but are not members: those that this
// cluster has rejected, and those that belong to another cluster.
func (c *checker) checkUnknownReplicas() {
	var foreign []string
	strays := c.strays()
	for _, m := range c.Status.Members {
		switch {
		case m.Role != api.RoleNone || slices.ContainsFunc(strays, func(s Stray) bool { return s.Name == m.Name }):
		case m.Health == api.HealthOtherCluster:
			foreign = append(foreign, m.Name)
		case m.Alive && c.Reports[m.ID].Fault == NoCluster:
			c.add(api.Finding{
				Severity: api.Warning,
				Kind:     NoCluster,
				Where:    []string{m.Name},
				What:     Replica + " tried to join, but was rejected: its address is " + m.Addresses.HTTP,
				Why:      outsideClusterImpact,
				Do:       "its status page and its log give the reason; fix that and restart it",
			})
		}
	}
	switch s := &c.Status; {
	case len(foreign) == 0 || c.leader == "":
		// Without a leader, checkSplitBrain reports the other cluster.
	case s.WaitingFor != "" && s.Leader == s.Name:
		// This replica is a cluster of one, although its -join names other replicas.
		do := "on this replica, pass the address of the replica that has your topics: `lookupctl join ADDRESS`"
		if s.Registry.Topics+s.Registry.Producers > 0 {
			// A replica with data does not join another cluster.
			do = "if it has your topics, make the other replicas join it; otherwise " +
				c.resetAdvice(api.Member{ID: s.ID, Name: s.Name})
		}
		c.add(api.Finding{
			Severity: api.Problem,
			Kind:     NoCluster,
			Where:    []string{s.Name},
			What:     Replica + " has formed a separate cluster: it does not include " + joinNames(foreign),
			Why: "each cluster lists only its own nsqds and topics; " +
				"this usually means that the replicas were first started without -join",
			Do: do,
		})
	default:
		// An unrelated cluster may simply have inherited the IP address of a replica that is gone.
		n := len(foreign)
		c.add(api.Finding{
			Severity: api.Note,
			Kind:     NoCluster,
			Where:    foreign,
			What:     fmt.Sprintf("-join points to %s, which %s in another cluster", Replica, isOrAre(n)),
			Why:      "the clusters stay separate, but a new replica with the same -join may join the wrong one",
			Do: plural(n,
				"if it should join this cluster, its status page explains how; otherwise remove it from -join",
				"if they should join this cluster, their status pages explain how; otherwise remove them from -join"),
		})
	}
}
