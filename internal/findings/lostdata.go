package findings

import (
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// recoverAdvice says how to continue when a majority of the voters has lost its data.
const recoverAdvice = "restarting or waiting does not help; bring back the original data paths or volumes; " +
	"if they are lost for good, recover one surviving replica (for Kubernetes, see docs/emergencies.md): " +
	"`raftlookupd recover -help`"

// checkLostData reports voters that came back with empty data paths while there is no leader to
// admit them as new replicas.
func (j *judge) checkLostData() {
	if j.leader != "" {
		return
	}
	var names []string
	for _, m := range j.members {
		if votes(m) && !m.Alive && !j.known[m.ID] && j.hasBlankSuccessor(m) {
			j.known[m.ID] = true
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	do := recoverAdvice
	if j.voting.Voters-len(names) >= j.voting.Needed {
		do = "bring back the other voters, so that they elect a leader that admits the empty ones: `lookupctl members`"
	}
	j.add(api.Finding{
		Severity: api.Problem,
		Kind:     Down,
		Where:    names,
		What:     fmt.Sprintf("%s came back without %s data", listed(names), verb(len(names), "its", "their")),
		Why:      "a replica with an empty data path cannot vote until a leader admits it; " + j.effect(),
		Do:       do,
	})
}

// hasBlankSuccessor reports whether a replica without a cluster runs under m's name or address.
func (j *judge) hasBlankSuccessor(m api.Member) bool {
	return slices.ContainsFunc(j.Status.Members, func(other api.Member) bool {
		sameAddress := other.Addresses.Cluster != "" && other.Addresses.Cluster == m.Addresses.Cluster
		return other.Role == api.RoleNone && other.Alive && (other.Name == m.Name || sameAddress)
	})
}

// leaderlessCluster returns the names of the replicas that belong to a cluster, if none of them has
// a leader. It is for a replica that is waiting to join them.
func (j *judge) leaderlessCluster() []string {
	var names []string
	for _, m := range j.Status.Members {
		if hasLeader, inCluster := j.HasLeader[m.ID]; hasLeader {
			return nil
		} else if inCluster && m.ID != j.Status.ID {
			names = append(names, m.Name)
		}
	}
	return names
}
