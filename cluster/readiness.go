package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Ready reports whether this replica should get traffic. If not, or if it should although it has no majority, reason
// completes a sentence that begins with its name. Ready does not block.
func (r *Replica) Ready() (ok bool, reason string) {
	ok, _, reason = r.readiness()
	return ok, reason
}

// readinessOf returns the results of Ready, and the kind of finding that says why the replica is
// not ready, "" for none.
func (r *Replica) readiness() (ok bool, fault, reason string) {
	f := readiness{
		caughtUp:  r.journal.Applied.Load() > 0,
		left:      r.self.left.Load() && r.data.Cluster() == "",
		refused:   r.membership.Refused(),
		removed:   r.servers.Removed(),
		refusal:   r.refusesNsqds(),
		diverges:  r.dispatcher.diverges.Load(),
		stopped:   r.raft.State() == raft.Shutdown,
		overlay:   r.overlay.On(),
		joining:   r.directory.Role(r.data.ID) == api.RoleJoining,
		age:       r.reads.Age(),
		isolation: r.cfg.IsolationTimeout,
	}
	if _, err := r.access.Closed(); err != nil && !r.router.isConnected() {
		f.closed = err
	}
	ok, fault, reason = f.isReady()
	switch {
	case !ok && f.caughtUp:
		now := time.Now()
		r.endings.lastUnready.Store(&now)
	case ok && f.overlay:
		reason = "answers with changes that no majority has committed"
	}
	return ok, fault, reason
}

// readiness holds the values that decide whether a replica should get traffic.
type readiness struct {
	caughtUp  bool          // its first change since the start is applied
	left      bool          // it has left its cluster, and is blank
	refused   bool          // the cluster that it is to join does not add it
	removed   bool          // it is not part of its cluster any more
	joining   bool          // it is to vote, and has not been promoted yet
	refusal   error         // why it accepts no nsqds; nil if it does
	diverges  bool          // its registry differs from the leader's
	stopped   bool          // Raft has stopped
	closed    error         // why its changes cannot reach the leader; nil if they can
	overlay   bool          // its reads include changes that are not committed
	age       time.Duration // see reads.Reads.Age
	isolation time.Duration // the isolation timeout
}

// isReady returns the results of readinessOf.
func (f readiness) isReady() (ok bool, fault, reason string) {
	switch {
	case f.left:
		return false, findings.NotReady, "has left its cluster, and is part of none"
	case f.refused:
		return false, findings.NoCluster, "is refused by the cluster that it is to join"
	case !f.caughtUp || f.age < 0:
		return false, findings.NoLeader, "has not caught up since its start"
	case f.removed:
		return false, findings.NotReady, "is not part of its cluster any more"
	case errors.Is(f.refusal, api.ErrDiskFull):
		return false, findings.DiskFull, "its disk is full"
	case errors.Is(f.refusal, api.ErrIsolated):
		return false, findings.NoLeader, fmt.Sprintf("has heard no leader for %s", f.isolation)
	case errors.Is(f.refusal, api.ErrUnanswered):
		return false, findings.NoLeader, fmt.Sprintf("has had no answer from the leader for %s", f.isolation)
	case f.closed != nil:
		return false, findings.Partition, fmt.Sprintf("cannot connect to the leader: %s", api.OneLine(f.closed))
	case f.diverges:
		return false, findings.Diverged, "its registry differs from the leader's"
	case f.stopped:
		return false, findings.NotReady, "is stopping"
	case f.age > f.isolation && !f.overlay:
		return false, findings.NoLeader, fmt.Sprintf("has not caught up with the leader for %s",
			f.age.Truncate(min(time.Second, f.isolation)))
	case f.joining:
		// Whatever replaces machines stops the next one when this one is ready.
		return false, findings.NotReady, api.AwaitsPromotion
	}
	return true, "", ""
}
