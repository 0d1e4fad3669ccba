package membership

import (
	"context"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Leave takes this replica out of its cluster. From then on it accepts no nsqds. It transfers leadership if it is the
// leader, and has the leader remove it. Its sessions become orphans, which stay listed for the grace while their nsqds
// move.
//
// After that it has to be closed and opened again, as Restart says. It is then blank, has a new id, and waits to be
// told to join a cluster. With force the leader first removes dead replicas if too few would remain.
//
// Leave may block for seconds and ignores the end of ctx, because a replica must not stay half removed. If its error is
// a refusal (api.AsPermanent), nothing was changed.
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
	// This replica's log may lag behind, or be empty, so only a leader can confirm that it is out. A
	// replica that has seen its own removal and has lost touch with the cluster since needs no confirmation.
	if m.servers.Removed() && !m.leadership.Term().HasLeader() {
		return m.RestartBlank(nil)
	}
	if m.left.Swap(true) {
		return api.Errorf(api.ErrRefused, "replica %s is leaving already", m.data.Name)
	}
	m.gossip.Update()
	m.journal.Flush(m.log)
	if err := m.removeSelf(ctx, leader, force); err != nil {
		m.left.Store(false)
		m.gossip.Update()
		return err
	}
	m.log.Warn(
		"this replica has left its cluster: restarting as a blank one, which waits to be told to join a cluster")
	return m.RestartBlank(nil)
}

// departure has the values that decide whether a replica may leave its cluster.
type departure struct {
	name     string
	in       bool // it is a server of its cluster
	hasState bool // it has been part of a cluster, which may have removed it
	votes    bool
	voters   int // of the cluster
}

// check returns a refusal if the replica may not leave.
func (d departure) check() error {
	switch {
	case !d.in && !d.hasState:
		return api.Errorf(api.ErrRefused, "replica %s is part of no cluster", d.name)
	case d.votes && d.voters == 1:
		return api.Errorf(api.ErrRefused,
			"replica %s is the only one that votes, and the cluster cannot go on without it; "+
				"to end the cluster, stop its replicas", d.name)
	}
	return nil
}

func (m *Membership) removeSelf(ctx context.Context, leader Leader, force bool) error {
	if m.leadership.Term().Own {
		// Check first, so that a rejected request does not move leadership.
		if err := leader.CheckLeave(ctx, force); err != nil {
			return err
		}
		if err := leader.TransferAway(ctx); err != nil {
			return err
		}
	}
	return leader.RemoveSelf(ctx, force)
}
