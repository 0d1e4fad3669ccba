package cluster

import (
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Applied returns the newest committed state that this replica has applied, or nil if the replica
// has not caught up since it started. Unlike Read, Applied does not wait for pending changes.
func (n *Node) Applied() *fsm.State {
	if n.FreshAsOf().IsZero() {
		return nil
	}
	return n.registry.State()
}

// Leadership returns the leader's name, the leader's term, and the time at which this replica
// learned of that leader. While there is no leader, Leadership returns an empty name, term 0 and
// the time at which the last leader was lost.
func (n *Node) Leadership() (leader string, term uint64, since time.Time) {
	r := n.replica.Load()
	if r == nil {
		return "", 0, n.created
	}
	t := r.leadership.Term()
	if t.HasLeader() {
		leader = r.directory.NameOf(t.Leader)
	}
	return leader, t.Number, t.StartedAt
}

// Tombstone returns when this replica applied the tombstone with the given ID, and when the
// tombstone expires. Both times are zero if there is no such tombstone.
func (n *Node) Tombstone(id uint64) (since, until time.Time) {
	since = n.seen.Tombstones.Seen(id)
	if !since.IsZero() {
		until = since.Add(n.settings.TombstoneLifetime)
	}
	return since, until
}
