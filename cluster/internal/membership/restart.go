package membership

import "github.com/raftlookupd/raftlookupd/cluster/internal/storage"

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

// RequestRestart asks for this replica to be closed and opened again. See Restart.
func (m *Membership) RequestRestart() { m.restartOnce.Do(func() { close(m.restart) }) }
