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

// endedDrainShown is how long a drain that the leader has ended is reported.
const endedDrainShown = 24 * time.Hour

// SoleNsqd is an nsqd that is connected to only one of several replicas.
type SoleNsqd struct {
	Name    string // broadcast_address:tcp_port
	Replica string
	// Since is when the nsqd's connections or the set of running replicas last changed.
	Since time.Time
}

// UnclearDrain is a drain that may or may not be meant for a connected nsqd.
type UnclearDrain struct {
	Name string // broadcast_address:tcp_port
	// Moved is false if an nsqd has connected from the drained address after the drained nsqd had
	// stopped. It is true if an nsqd with the same hostname has connected from another address.
	Moved bool
	// EndedAt is when the leader ended the drain, or zero if the drain is in force.
	EndedAt time.Time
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

// checkDrains notes the nsqds that cannot be told from a drained one.
func (c *checker) checkDrains() {
	drains := slices.DeleteFunc(slices.Clone(c.Registry.Drains), func(d UnclearDrain) bool {
		return !d.EndedAt.IsZero() && c.Now.Sub(d.EndedAt) >= endedDrainShown
	})
	for _, d := range drains[:min(len(drains), maxNsqdFindings)] {
		f := api.Finding{
			Kind: DrainUnclear,
			What: "an nsqd has started at a drained address: " + d.Name,
			Why:  "it cannot be told from the nsqd that was drained there, so /publishers leaves it out",
			Do:   "if it should get new messages: `lookupctl drain --undo " + Quote(d.Name) + "`",
		}
		switch {
		case !d.EndedAt.IsZero():
			f.What = "a drain has ended by itself, and the nsqd at its address gets new messages: " + d.Name
			f.Why = "a drain ends when an nsqd with another hostname takes the address, as a re-created container " +
				"does, or after a day without the nsqd; this note goes away a day later"
			f.Do = "if it should get no new messages: `lookupctl drain " + Quote(d.Name) + "`"
		case d.Moved:
			f.What = "a drained nsqd may be back at another address: " + d.Name
			f.Why = "an nsqd with the same hostname has connected; it may be a replacement, so /publishers lists it"
			f.Do = "if it should get no new messages, drain it too; " +
				"to end the old drain: `lookupctl drain --undo " + Quote(d.Name) + "`"
		}
		c.add(f)
	}
}
