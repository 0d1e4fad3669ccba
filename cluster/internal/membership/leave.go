package membership

import (
	"context"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Leave takes this replica out of its cluster. The replica stops accepting nsqds, transfers
// leadership if it is the leader, and asks the leader to remove it. The replica's sessions become
// orphans, which stay listed for the grace period while their nsqds move. If force is true and the
// remaining voters would lack a quorum, the leader first removes dead voters.
//
// The replica must then be closed and opened again; see Restart. The replica comes back with no
// data and a new ID, and waits to be told to join a cluster.
//
// Leave may block for seconds. It ignores the cancellation of ctx, because a replica must not stay
// half removed. If the error is permanent (api.AsPermanent), nothing was changed.
func (m *Membership) Leave(ctx context.Context, leader Leader, force bool) error {
	ctx = context.WithoutCancel(ctx)
	_, in := m.servers.All()[m.data.ID]
	voters := m.servers.Voters()
	d := departure{
		name:     m.data.Name,
		in:       in,
		hasState: m.data.Cluster() != "",
		votes:    voters[m.data.ID],
		voters:   len(voters),
	}
	if err := d.check(); err != nil {
		return err
	}
	// With a full disk, the replica could not record that it has left.
	if m.space.Full() != nil {
		return api.ErrDiskFull
	}
	if m.knownToBeOut() {
		return m.RestartBlank(nil)
	}
	wasRemoved := m.servers.Removed()
	if m.left.Swap(true) {
		return api.Errorf(api.ErrRefused, "replica %s is already leaving", m.data.Name)
	}
	m.gossip.Update()
	m.journal.Flush(m.log)
	// Ignore an error only if the replica was removed before this call and has since lost contact
	// with the cluster. Contact may be lost during removeSelf, so knownToBeOut is called
	// afterwards. If removeSelf itself caused the removal, the entry may not be committed yet, so
	// the leader's confirmation is required.
	if err := m.removeSelf(ctx, leader, force); err != nil && (!wasRemoved || !m.knownToBeOut()) {
		m.left.Store(false)
		m.gossip.Update()
		return err
	}
	m.log.Warn(
		"this replica has left its cluster: restarting without data to wait for lookupctl join")
	return m.RestartBlank(nil)
}

// knownToBeOut reports whether this replica has seen its own removal and has since lost contact with
// the cluster. In any other case only a leader can confirm the removal, because this replica's log
// may lag behind or be empty.
func (m *Membership) knownToBeOut() bool {
	return m.servers.Removed() && !m.leadership.Term().HasLeader()
}

// departure holds the facts that decide whether a replica may leave its cluster.
type departure struct {
	name string
	// The in field is true if the replica is part of Raft's configuration.
	in bool
	// hasState is true if the replica has joined a cluster, even one that has since removed it.
	hasState bool
	votes    bool
	// voters is the number of voters in the cluster.
	voters int
}

// check returns a permanent error if the replica may not leave.
func (d departure) check() error {
	switch {
	case !d.in && !d.hasState:
		return api.Errorf(api.ErrRefused, "replica %s is not in a cluster", d.name)
	case d.votes && d.voters == 1:
		return api.Errorf(api.ErrRefused,
			"replica %s is the only voter, and the cluster cannot run without it; "+
				"to shut the cluster down, stop its replicas", d.name)
	}
	return nil
}

func (m *Membership) removeSelf(ctx context.Context, leader Leader, force bool) error {
	if m.leadership.Term().Own {
		// Check that the replica may leave before transferring leadership, so that a rejected
		// request does not change the leader.
		if err := leader.CheckLeave(ctx, force); err != nil {
			return err
		}
		if err := leader.TransferAway(ctx); err != nil {
			return err
		}
	}
	return leader.RemoveSelf(ctx, force)
}
