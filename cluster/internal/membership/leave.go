package membership

import (
	"context"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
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

// RestartBlank requests a restart of this replica without its data; see Restart. It then looks for other replicas at
// the given gossip addresses, and waits to be told to join if there are none.
func (m *Membership) RestartBlank(addresses []string) error {
	m.left.Store(true)
	err := m.data.Enter(storage.Leaving, func(me *storage.Identity) { me.Given, me.Peers = addresses, nil })
	if err != nil {
		return err
	}
	m.RequestRestart()
	return nil
}

// Restart returns a channel that is closed when this replica has to be closed and opened again. It has then left its
// cluster, or is to join another one as a blank replica.
func (m *Membership) Restart() <-chan struct{} { return m.restart }

// HasLeft reports whether this replica has left its cluster and was not told to join another. Whatever opens it again
// has to say so in its Config.
func (m *Membership) HasLeft() bool { return m.left.Load() && len(m.data.Identity().Given) == 0 }

// rememberEvery is how often Remember looks for changes.
const rememberEvery = 5 * time.Second

// Remember keeps the gossip addresses of the other servers in the data path. With them a replica that was told to join
// by lookupctl, not by its configuration, finds its cluster after a restart. Remember runs until the context ends.
func (m *Membership) Remember(ctx context.Context) error {
	warned := false
	await.Tick(ctx, rememberEvery, func(time.Duration) {
		m.RememberPeers()
		warned = warned || m.WarnOfAddress(ctx)
	})
	return nil
}

// RememberPeers writes the gossip addresses of the other servers to the data path if they have changed.
func (m *Membership) RememberPeers() {
	addresses := m.gossipAddresses()
	if len(addresses) == 0 || slices.Equal(addresses, m.data.Identity().Peers) {
		return
	}
	err := m.data.Update(func(me *storage.Identity) {
		if me.Phase != storage.Leaving {
			me.Peers = addresses
		}
	})
	if err != nil {
		m.space.WarnOfWrite(m.log, "cannot store the addresses of the other replicas", err)
	}
}
