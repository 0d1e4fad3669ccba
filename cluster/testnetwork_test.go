package cluster

import (
	"bytes"
	"context"
	"errors"
	"net"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/simnet"
)

func machineOf(t testing.TB, r *Replica) *simnet.Machine {
	return worldOf(t).machines[r.cfg.ClusterAdvertise]
}

// cutOff drops the traffic between the cluster ports of r and the other running replicas until heal
// is called. Gossip is not affected.
func (c *testCluster) cutOff(r *Replica) {
	for _, other := range c.running() {
		if other != r {
			c.cutLink(r, other)
		}
	}
}

// cutLink is like cutOff for one pair of replicas.
func (c *testCluster) cutLink(a, b *Replica) {
	worldOf(c.t).SetLink(machineOf(c.t, a), machineOf(c.t, b), simnet.Link{BlockedPorts: []uint16{clusterPortNumber}})
}

// refuseDials keeps one replica from opening new connections to another until heal is called.
func (c *testCluster) refuseDials(from, to *Replica) {
	link := simnet.Link{RefusedPorts: []uint16{clusterPortNumber}}
	worldOf(c.t).SetOneWay(machineOf(c.t, from), machineOf(c.t, to), link)
}

func (c *testCluster) heal() {
	worldOf(c.t).Heal()
	c.drops.Store(nil)
}

var errDropped = errors.New("the test has dropped the message")

// message is a write to a connection between two replicas. Tests select messages by their content,
// which a link of package simnet cannot do. That does not work with TLS.
type message struct {
	// from and to are the addresses of the replicas' cluster ports.
	from, to string
	content  []byte
}

func (m message) isFrom(r *Replica) bool { return m.from == r.port.Addr().String() }

func (m message) isTo(r *Replica) bool { return m.to == r.port.Addr().String() }

// isAppend recognizes an AppendEntries by a field name in its MessagePack encoding.
func (m message) isAppend() bool { return bytes.Contains(m.content, []byte("PrevLogEntry")) }

// replicates reports whether m is an AppendEntries other than a heartbeat.
func (m message) replicates() bool {
	return m.isAppend() && !bytes.Contains(m.content, []byte("PrevLogEntry\x00"))
}

func (m message) isCall() bool { return bytes.Contains(m.content, []byte(" HTTP/1.1\r\n")) }

// drop makes the writes of the selected messages fail until heal is called.
func (c *testCluster) drop(selects func(message) bool) { c.drops.Store(&selects) }

// starve makes r receive heartbeats, but no entries, until heal is called.
func (c *testCluster) starve(r *Replica) {
	c.drop(func(m message) bool { return m.isTo(r) && m.replicates() })
}

// tap subjects the connections that a replica opens to drop. cfg must have its listener.
func (c *testCluster) tap(cfg *Config) {
	below, from := cfg.Host.Network, cfg.Listener.Addr().String()
	if below == nil { // A benchmark uses the real network.
		return
	}
	cfg.Host.Network = dialingNetwork{below, func(ctx context.Context, network, to string) (net.Conn, error) {
		conn, err := below.DialContext(ctx, network, to)
		if tcp, ok := conn.(host.TCPConn); ok {
			conn = tappedConn{tcp, c, from, to}
		}
		return conn, err
	}}
}

type tappedConn struct {
	host.TCPConn
	cluster  *testCluster
	from, to string
}

func (c tappedConn) Write(p []byte) (int, error) {
	if drops := c.cluster.drops.Load(); drops != nil && (*drops)(message{c.from, c.to, p}) {
		return 0, errDropped
	}
	return c.TCPConn.Write(p)
}
