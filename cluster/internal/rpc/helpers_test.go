package rpc

import (
	"errors"
	"log/slog"
	"net"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

var errInjected = errors.New("injected failure")

// local is a replica that has just enough identity for a handshake.
type local port.Peer

func (l local) Self() port.Peer    { return port.Peer(l) }
func (l local) Hello() peers.Hello { return peers.Hello{Replica: peers.Replica{ID: l.ID}} }
func (local) DataRejected(string)  {}

// startPort opens a cluster port on a simulated machine. It is closed when the test ends.
func startPort(t *testing.T, m *simnet.Machine, self port.Peer, table *peers.Table, store *keys.Store) *port.Port {
	t.Helper()
	h := m.Host()
	l, err := h.Listen("tcp", m.Addr().String()+":4162")
	if err != nil {
		t.Fatal(err)
	}
	p := port.New(port.Config{
		Host:     h,
		Listener: l,
		Local:    local(self),
		Peers:    table,
		Keys:     store,
		Log:      slog.New(slog.DiscardHandler),
	})
	t.Cleanup(func() {
		p.Close()
		p.Wait()
	})
	return p
}

// startForwarder returns a Forwarder that sends over c. It is closed when the test ends.
func startForwarder(t *testing.T, c net.Conn) *Forwarder {
	f := newForwarder(c, new(batchLosses))
	go f.readResults()
	t.Cleanup(func() {
		f.Close()
		<-f.Done()
	})
	return f
}

// pipeForwarder returns a Forwarder and the leader's end of its connection.
func pipeForwarder(t *testing.T) (f *Forwarder, far net.Conn) {
	near, far := net.Pipe()
	return startForwarder(t, near), far
}
