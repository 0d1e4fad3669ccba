package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Ready reports whether this replica should get traffic. It does not block.
//
// reason is set if the replica is not ready, or if it is serving without a quorum. The reason is
// worded so that it can follow the replica's name in a sentence.
func (n *Node) Ready() (ok bool, reason string) {
	ok, _, reason = n.readiness()
	return ok, reason
}

// ReadyForLookups is like Ready, but reports whether this replica's lookups are worth asking for. Those of the
// overlay are, even if the replica cannot commit.
func (n *Node) ReadyForLookups() (ok bool, reason string) {
	f := n.readinessFacts()
	if ok, _, reason = f.isReady(); ok || reason == api.AwaitsPromotion {
		if n.lookupsFail() {
			return false, "has no leader to confirm lookups"
		}
		return true, reason
	}
	usable := n.local.Overlays() && !n.isLeaving() && !f.removed && !f.diverges && !f.stopped && !n.local.Blind()
	return usable && n.local.Serves() && !n.lookupsFail(), reason
}

// lookupsFail reports whether the replica rejects lookups at its default consistency level.
func (n *Node) lookupsFail() bool {
	if n.settings.ReadsNeedLeader {
		hasLeader, _ := replication{n}.Leader()
		return !hasLeader
	}
	if n.local.UsesView() { // A blank view fails only until an nsqd registers.
		return n.local.Blind() && !n.local.Serves()
	}
	return !n.local.Serves()
}

// readiness is like Ready, but also returns the kind of finding that explains why the replica is
// not ready.
func (n *Node) readiness() (ok bool, fault, reason string) {
	f := n.readinessFacts()
	ok, fault, reason = f.isReady()
	switch {
	case !ok && f.caughtUp:
		now := time.Now()
		n.lastUnready.Store(&now)
	case ok && n.local.Alone():
		reason = "is serving changes that no quorum has committed"
	}
	return ok, fault, reason
}

func (n *Node) readinessFacts() readiness {
	r := n.replica.Load()
	if r == nil {
		return readiness{disk: n.diskFault()}
	}
	f := readiness{
		caughtUp:  r.journal.Applied.Load() > 0 && !r.local.Starting(),
		left:      r.self.left.Load() && r.data.Cluster() == "",
		rejected:  r.membership.Rejected(),
		removed:   r.servers.Removed(),
		rejection: r.nsqdRejection(),
		disk:      r.stores.Space.Fault(),
		diverges:  r.dispatcher.diverges.Load(),
		stopped:   r.raft.State() == raft.Shutdown,
		overlay:   r.local.UsesView(),
		blind:     r.local.Blind(),
		joining:   r.directory.Role(r.data.ID) == api.RoleJoining,
		age:       r.reads.Age(),
		isolation: r.cfg.IsolationTimeout,
	}
	if _, err := r.access.Closed(); err != nil && !r.router.isConnected() {
		f.closed = err
	}
	return f
}

// readiness holds the facts that decide whether a replica should get traffic.
type readiness struct {
	// caughtUp is true once the replica has applied the first change that it proposed after
	// starting. Applying that change shows that the replica has caught up with the log.
	caughtUp bool
	// left is true if the replica has left its cluster and discarded its data.
	left bool
	// rejected is true if the replica asked to join a cluster and was rejected.
	rejected bool
	// removed is true if the replica's cluster has removed it.
	removed bool
	// joining is true if the replica is waiting to be promoted to a voter.
	joining bool
	// rejection is the reason why the replica rejects nsqds, or nil.
	rejection error
	// disk is the fault of the disk, or nil.
	disk error
	// diverges is true if the replica's registry differs from the leader's.
	diverges bool
	// stopped is true if Raft has shut down.
	stopped bool
	// closed is the error from new connections to the leader, or nil if they succeed. Changes
	// cannot reach the leader while this error is set.
	closed error
	// overlay is true while reads include uncommitted changes.
	overlay bool
	// blind is the result of local.State.Blind.
	blind bool
	// age is the result of reads.Reads.Age.
	age time.Duration
	// isolation is the isolation timeout.
	isolation time.Duration
}

// isReady returns the results of Replica.readiness.
func (f readiness) isReady() (ok bool, fault, reason string) {
	switch {
	case f.left:
		return false, findings.NotReady, "has left its cluster"
	case f.rejected:
		// Do not change this text, because every release of `lookupctl join` matches on it.
		return false, findings.NoCluster, "is refused by the cluster that it is to join"
	// Without the overlay, a full disk is a reason to reject nsqds, and is handled below.
	case errors.Is(f.disk, storage.ErrDiskFull) && f.rejection == nil:
		return false, findings.DiskFull, "its disk is full"
	case errors.Is(f.disk, storage.ErrDiskHangs) && f.rejection == nil:
		return false, findings.SlowDisk, "its disk hangs"
	case f.disk != nil && f.rejection == nil:
		return false, findings.DiskFailed, fmt.Sprintf("its disk has failed (%s)", storage.CauseOf(f.disk))
	case !f.caughtUp || f.age < 0:
		return false, findings.NoLeader, "has not caught up since its start"
	case f.removed:
		return false, findings.NotReady, "was removed from its cluster"
	case errors.Is(f.rejection, api.ErrDiskFull):
		return false, findings.DiskFull, "its disk is full"
	case errors.Is(f.rejection, api.ErrIsolated):
		return false, findings.NoLeader, fmt.Sprintf("has had no leader for %s", f.isolation)
	case errors.Is(f.rejection, api.ErrLeaderSilent):
		return false, findings.NoLeader, fmt.Sprintf("has had no response from the leader for %s", f.isolation)
	case f.closed != nil:
		return false, findings.Partition, fmt.Sprintf("cannot connect to the leader: %s", api.OneLine(f.closed))
	case f.diverges:
		return false, findings.Diverged, "its registry differs from the leader's"
	case f.stopped:
		return false, findings.NotReady, "is stopping"
	case f.blind:
		return false, findings.NoLeader, "has no nsqds of its own, and cannot confirm the others"
	case f.age > f.isolation && !f.overlay:
		return false, findings.NoLeader, fmt.Sprintf("has not caught up with the leader for %s",
			f.age.Truncate(min(time.Second, f.isolation)))
	case f.joining:
		// A rolling update stops the next replica as soon as this one is ready, so this one must
		// not report ready until it is a voter.
		return false, findings.NotReady, api.AwaitsPromotion
	}
	return true, "", ""
}
