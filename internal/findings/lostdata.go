package findings

import (
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// recoverAdvice explains how to proceed when a majority of the voters has lost its data.
const recoverAdvice = "restarting or waiting will not help; restore the lost data paths or volumes if you can; " +
	"if the data is lost for good, rebuild the cluster from one surviving replica: `raftlookupd recover -help`; " +
	"on Kubernetes, follow the recovery steps in docs/kubernetes.md"

// checkLostData reports voters that restarted with empty data paths while there is no leader to
// admit them as new replicas.
func (c *checker) checkLostData() {
	if c.leader != "" {
		return
	}
	var names []string
	for _, m := range c.members {
		if m.Role.Votes() && !m.Alive && !c.explained[m.ID] && c.hasBlankSuccessor(m) {
			c.explained[m.ID] = true
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	do := recoverAdvice
	if c.voting.Voters-len(names) >= c.voting.Needed {
		do = "bring back the other voters, so that the cluster can elect a leader; " +
			"to see which voters are down, run: `lookupctl members`"
	}
	c.add(api.Finding{
		Severity: api.Problem,
		Kind:     diag.Down,
		Where:    names,
		What:     fmt.Sprintf("%s restarted without %s data", diag.Replica, plural(len(names), "its", "their")),
		Why:      "a replica with an empty data path cannot vote until a leader admits it; " + c.impact(),
		Do:       do,
	})
}

// hasBlankSuccessor reports whether m's name or address is now used by a replica that has not
// joined any cluster.
func (c *checker) hasBlankSuccessor(m api.Member) bool {
	return slices.ContainsFunc(c.Status.Members, func(other api.Member) bool {
		sameAddress := other.Addresses.Cluster != "" && other.Addresses.Cluster == m.Addresses.Cluster
		return other.Role == api.RoleNone && other.Alive && (other.Name == m.Name || sameAddress)
	})
}

// leaderlessCluster returns the names of the other replicas that already belong to a cluster, or
// nil if any replica has a leader. A non-empty result explains why a new replica cannot join: the
// cluster has no leader to admit it.
func (c *checker) leaderlessCluster() []string {
	var names []string
	for _, m := range c.Status.Members {
		if hasLeader, inCluster := c.HasLeader[m.ID]; hasLeader {
			return nil
		} else if inCluster && m.ID != c.Status.ID {
			names = append(names, m.Name)
		}
	}
	return names
}
