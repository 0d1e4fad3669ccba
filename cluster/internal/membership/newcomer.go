package membership

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// waitReason explains why a replica has not joined a cluster.
type waitReason struct {
	reason string
	// rejected is true if a leader has rejected the replica, so that waiting will not help.
	rejected bool
	// foundLeader is true if the leader of a cluster that the replica may join has responded.
	foundLeader bool
}

// level returns the level at which the reason is logged.
func (w waitReason) level() slog.Level {
	if w.rejected {
		return slog.LevelError
	}
	return slog.LevelInfo
}

// logEvery returns how often to log the reason again.
func (w waitReason) logEvery() time.Duration {
	if w.rejected {
		return logging.RepeatEvery
	}
	return formationLog
}

// admissionPollInterval is how often a replica that wants to join asks the cluster why it has not
// been added.
const admissionPollInterval = time.Second

// admissionPoller caches a cluster's explanation of why it has not added this replica.
type admissionPoller struct {
	asked time.Time
	last  waitReason
}

// ask returns the cluster's explanation of why it has not added this replica. The explanation may
// be cached for up to admissionPollInterval. If the cluster gives no explanation, ask returns the
// fallback.
func (n *admissionPoller) ask(ctx context.Context, m *Membership, fallback string) waitReason {
	if time.Since(n.asked) < admissionPollInterval {
		return n.last
	}
	of := slices.DeleteFunc(m.reachedMembers(), func(m gossip.Member) bool { return !m.Alive || m.Cluster == "" })
	n.last = waitReason{reason: fallback}
	if len(of) > 0 {
		n.last = m.askAdmission(ctx, of, fallback)
	}
	n.asked = time.Now()
	return n.last
}

// maxAsked is how many members of a cluster to try in order to find its leader.
const maxAsked = 3

// askAdmission finds the leader through the given members, and asks the leader why it has not added
// this replica. There must be at least one member.
func (m *Membership) askAdmission(ctx context.Context, members []gossip.Member, fallback string) waitReason {
	var failed error
	for _, member := range members[:min(len(members), maxAsked)] {
		a, err := m.admissionAt(ctx, member.ID)
		if err == nil && a.Leader != "" && a.Leader != member.ID {
			a, err = m.admissionAt(ctx, a.Leader)
		}
		if err == nil {
			why := admissionReason(a, member.Cluster, fallback)
			why.foundLeader = a.Leader != "" && m.MayJoin(ctx, member.Cluster) == nil
			return why
		}
		failed = err
	}
	return waitReason{
		reason: fmt.Sprintf("%s; but this replica cannot reach its cluster port: %s", fallback, api.OneLine(failed)),
	}
}

// admissionReason converts a leader's response to a waitReason. It uses the fallback reason if the
// leader has no objection.
func admissionReason(a rpc.AdmissionResponse, cluster, fallback string) waitReason {
	switch {
	case a.Leader == "":
		return waitReason{
			reason: fmt.Sprintf(
				"cluster %.8s… has no leader to add this replica; check that cluster with lookupctl members",
				cluster),
		}
	case a.Rejected != "":
		return waitReason{
			reason: fmt.Sprintf("%s, the leader of cluster %.8s…, rejects this replica: %s",
				a.Name, cluster, a.Rejected),
			rejected: true,
		}
	case a.Delayed != "":
		return waitReason{
			reason: fmt.Sprintf("%s, the leader of cluster %.8s…, has not added this replica yet: %s",
				a.Name, cluster, a.Delayed),
		}
	}
	return waitReason{reason: fallback}
}

// admissionAt asks the replica with the given ID whether this one is being added to its cluster.
func (m *Membership) admissionAt(ctx context.Context, id string) (rpc.AdmissionResponse, error) {
	var a rpc.AdmissionResponse
	body, err := m.Client.Get(ctx, id, rpc.AdmissionPath+"?id="+url.QueryEscape(m.Data.ID))
	if err != nil {
		return a, err
	}
	if err := json.Unmarshal(body, &a); err != nil {
		return a, fmt.Errorf("decode the response of replica %.8s…: %w", id, err)
	}
	return a, nil
}
