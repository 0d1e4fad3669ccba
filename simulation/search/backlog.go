package search

import (
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// backlog describes a replica's progress in committing its own changes.
type backlog struct {
	registry *fsm.State
	pending  int
	// applied is the number of the replica's last applied change, and appliedAt is when that was first observed.
	applied   uint64
	appliedAt time.Time
}

func (b *backlog) observe(state cluster.Inspection) {
	b.registry, b.pending = state.Registry, state.Pending
	if own, _ := state.Registry.Replica(state.ID); own.Last != b.applied {
		b.applied, b.appliedAt = own.Last, time.Now()
	}
}

// isBeingReleased reports whether /channels may have lacked a channel at the given time because of a limit that
// cluster/DESIGN.md states: the replica has begun to commit what it held back, but has not reached that channel, and
// none of its nsqds has it. b is the node's backlog at that time.
func (n *node) isBeingReleased(channel entry, b backlog, at time.Time) bool {
	isCommitting := b.pending > 0 && at.Sub(b.appliedAt) <= soon && b.appliedAt.After(n.reference.acknowledged[channel])
	offers := func(d *nsqd) bool { return d.offers(n, channel, at.Add(-soon)) }
	return isCommitting && !isEphemeral(channel) && !hasName(b.registry, channel) &&
		!slices.ContainsFunc(n.group.nsqds, offers)
}
