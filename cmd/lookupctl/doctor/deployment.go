package doctor

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// The kinds of notes about the deployment.
const (
	kindOverlayUnsafe = diag.OverlayUnsafe
	kindSingleReplica = "nsqd_single_replica"
)

// checkDeployment reports mismatches between the replicas' settings and the lookupd addresses that
// the nsqds are configured with. It infers those addresses from the nsqds' sessions. That inference
// is reliable only in a stable cluster, so the check is skipped at other times.
func (c *Cluster) checkDeployment() []Finding {
	voters := slices.DeleteFunc(slices.Clone(c.Status.Members), func(m api.Member) bool {
		return !m.Role.Votes()
	})
	unready := slices.ContainsFunc(voters, func(m api.Member) bool { return m.Health != api.HealthHealthy })
	if len(voters) < 2 || len(c.Nsqds) == 0 || unready || c.Reconnecting || len(c.Status.Replaces) > 0 {
		return nil
	}
	var partial, single []string
	for _, n := range c.Nsqds {
		name := net.JoinHostPort(n.BroadcastAddress, strconv.Itoa(n.TCPPort))
		if slices.ContainsFunc(voters, func(m api.Member) bool { return !connectedTo(n, m) }) {
			partial = append(partial, name)
		}
		if c.dependsOnOneReplica(n) && !c.warnsOfReplicaOf(n) {
			single = append(single, name)
		}
	}

	var notes []Finding
	warned := slices.ContainsFunc(c.Status.Findings, func(f api.Finding) bool { return f.Kind == kindOverlayUnsafe })
	if with := namesWith(voters, api.WithoutQuorumOverlay); len(partial) > 0 && len(with) > 0 && !warned {
		notes = append(notes, Finding{
			Severity: api.Note,
			Kind:     kindOverlayUnsafe,
			Where:    with,
			What: fmt.Sprintf("%s not connected to every voter: %s",
				nsqdsAre(len(partial)), output.Abbreviate(partial, maxNames)),
			Why: "with -without-quorum=overlay, a partitioned replica keeps its nsqd connections open; " +
				"an nsqd that is connected only to that replica disappears from lookups on the other replicas",
			Do: "connect every nsqd to all replicas: `lookupctl enroll --all --keep`; " +
				"if the nsqds connect through a load balancer, restart the replicas with: `-without-quorum=serve`",
		})
	}
	if len(single) > 0 {
		notes = append(notes, Finding{
			Severity: api.Note,
			Kind:     kindSingleReplica,
			What: fmt.Sprintf("%s connected to only one replica: %s",
				nsqdsAre(len(single)), output.Abbreviate(single, maxNames)),
			Why: "if that replica fails, the nsqd disappears from lookups and cannot fetch the channels of new topics",
			Do: "connect every nsqd to all replicas: `lookupctl enroll --all --keep`; " +
				"if the nsqds connect through a load balancer, make every replica advertise the balancer's name: " +
				"`-broadcast-address NAME`",
		})
	}
	return notes
}

// dependsOnOneReplica reports whether an nsqd is connected to a single replica and cannot fail
// over. An nsqd can fail over if that replica shares its address with other replicas.
func (c *Cluster) dependsOnOneReplica(n api.Nsqd) bool {
	replicas := slices.DeleteFunc(slices.Clone(c.Status.Members), func(m api.Member) bool { return !connectedTo(n, m) })
	return len(replicas) == 1 && !c.Status.SharesHTTPAddress(replicas[0].ID)
}

// warnsOfReplicaOf reports whether the cluster already warns that nsqds are connected only to the
// replica of an nsqd.
func (c *Cluster) warnsOfReplicaOf(n api.Nsqd) bool {
	return slices.ContainsFunc(c.Status.Findings, func(f api.Finding) bool {
		return f.Kind == kindOverlayUnsafe &&
			slices.ContainsFunc(n.Sessions, func(s api.Session) bool { return slices.Contains(f.Where, s.Replica) })
	})
}

func connectedTo(n api.Nsqd, m api.Member) bool {
	return slices.ContainsFunc(n.Sessions, func(s api.Session) bool { return s.Replica == m.Name })
}

// namesWith returns the names of the members whose -without-quorum option has the given value.
func namesWith(members []api.Member, withoutQuorum api.WithoutQuorum) []string {
	var names []string
	for _, m := range members {
		if m.WithoutQuorum == withoutQuorum {
			names = append(names, m.Name)
		}
	}
	return names
}
