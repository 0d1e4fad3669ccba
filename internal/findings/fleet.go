package findings

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// connectedBy is how long an nsqd may take to connect to all the replicas that it knows. It retries
// every 15 s.
const connectedBy = time.Minute

// SoleNsqd is an nsqd that is connected to only one of several replicas.
type SoleNsqd struct {
	Name    string // broadcast_address:tcp_port
	Replica string
	// Since is when the nsqd's connections or the set of running replicas last changed.
	Since time.Time
}

// checkOverlayIsSafe reports replicas in overlay mode that have nsqds which know no other replica.
func (c *checker) checkOverlayIsSafe() {
	if c.voting.Voters < 2 || c.voting.Able < c.voting.Voters || len(c.Status.Replaces) > 0 {
		return
	}
	var replicas, nsqds []string
	for _, nsqd := range c.Registry.Sole {
		if c.Now.Sub(nsqd.Since) >= connectedBy && slices.ContainsFunc(c.members, func(m api.Member) bool {
			return m.Name == nsqd.Replica && c.Reports[m.ID].WithoutQuorum == api.WithoutQuorumOverlay
		}) {
			replicas = append(replicas, nsqd.Replica)
			nsqds = append(nsqds, nsqd.Name)
		}
	}
	if len(nsqds) == 0 {
		return
	}
	c.add(api.Finding{
		Kind:  OverlayUnsafe,
		Where: distinct(replicas),
		What: fmt.Sprintf("%s %s connected only to one replica in overlay mode: %s",
			Count(len(nsqds), "nsqd"), isOrAre(len(nsqds)), joinNames(nsqds)),
		Why: "with -without-quorum=overlay, a partitioned replica keeps its nsqd connections open; " +
			"an nsqd that is connected only to that replica disappears from lookups on the other replicas",
		Do: "connect every nsqd to all replicas: `lookupctl enroll --all --keep`; if the nsqds connect through " +
			"a load balancer or a Service, restart the replicas with: `-without-quorum=serve`",
	})
}

// checkEnrollment reports healthy replicas that are missing from the nsqds' lists of lookupds. A reader
// needs no nsqds, and the enroll timer gives it none.
func (c *checker) checkEnrollment() {
	for _, name := range c.Registry.Unused {
		i := slices.IndexFunc(c.members, func(m api.Member) bool { return m.Name == name })
		if i < 0 || !c.members[i].Alive || c.members[i].Role == api.RoleReader || c.explained[c.members[i].ID] {
			continue
		}
		c.add(api.Finding{
			Kind:  NotEnrolled,
			Where: []string{name},
			What:  "no nsqd is connected to " + Replica,
			Why: name + " is missing from the nsqds' -lookupd-tcp-address lists, which are probably out of date; " +
				"an nsqd disappears from lookups if all the replicas on its list fail",
			Do: "give every nsqd the current list of replicas: `lookupctl enroll --all --keep`",
		})
	}
}
