package membership

import "github.com/raftlookupd/raftlookupd/cluster/internal/storage"

// RestartBlank requests a restart that discards this replica's data; see Restart. Afterwards the
// replica looks for a cluster at the given gossip addresses. If there are none, it waits to be told
// to join.
func (m *Membership) RestartBlank(addresses []string) error {
	m.Left.Store(true)
	err := m.Data.Enter(storage.Leaving, func(me *storage.Identity) { me.GivenAddrs, me.Peers = addresses, nil })
	if err != nil && !m.isStoredAsLeaving() {
		return err
	}
	m.RequestRestart()
	return nil
}

// isStoredAsLeaving reports whether the next start would discard this replica's data. That can be the
// case even after a failed write, if only the final sync of the directory failed. The replica must then
// not carry on as a member.
func (m *Membership) isStoredAsLeaving() bool {
	var stored storage.Identity
	_, err := m.Data.ReadJSON(storage.IdentityFile, &stored)
	return err == nil && stored.Phase == storage.Leaving
}

// Restart returns a channel that is closed when this replica must be closed and opened again,
// because it has left its cluster or is about to join another one with empty state.
func (m *Membership) Restart() <-chan struct{} { return m.restart }

// HasLeft reports whether this replica has left its cluster and has not been told to join another.
// The caller must pass the result to the reopened replica as cluster.Config.Left.
func (m *Membership) HasLeft() bool { return m.Left.Load() && len(m.Data.Identity().GivenAddrs) == 0 }

// RequestRestart asks for this replica to be closed and opened again. See Restart.
func (m *Membership) RequestRestart() { m.restartOnce.Do(func() { close(m.restart) }) }
