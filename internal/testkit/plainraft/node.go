package plainraft

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// Node is a node of hashicorp/raft without the project's code, apart from the parts that a test chooses. It shows what
// the library does by itself. Its log and votes are in memory, and remain after a stop.
type Node struct {
	*raft.Raft
	t       testing.TB
	ID      raft.ServerID
	Address raft.ServerAddress
	Wire    raft.Transport
	Log     *FaultLog
}

// Options are the parts that a test chooses. The zero value uses the library's own parts.
type Options struct {
	ID        raft.ServerID // "node" if empty
	Wire      Wiring        // Wire if nil
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Machine   raft.FSM
	Config    func(*raft.Config)
}

// Wiring makes a transport over a stream.
type Wiring func(raft.StreamLayer) raft.Transport

// CallTimeout bounds each call of Transport, apart from the transfer of a snapshot.
const CallTimeout = 2 * time.Second

// Transport returns the library's own transport, whose calls fail after the timeout.
func Transport(s raft.StreamLayer, timeout time.Duration) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  s,
		MaxPool: 4,
		Timeout: timeout,
		Logger:  hclog.NewNullLogger(),
	})
}

// Wire returns the library's own transport.
func Wire(s raft.StreamLayer) raft.Transport {
	return Transport(s, CallTimeout)
}

// Stream is a stream without greetings, whose addresses are host and port.
type Stream struct {
	net.Listener
	spoken *atomic.Int64 // accepted connections that have sent data
}

// Dial implements raft.StreamLayer.
func (Stream) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(a), timeout)
}

// Accept implements net.Listener.
func (s Stream) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	return &heardConn{Conn: c, spoken: s.spoken}, err
}

type heardConn struct {
	net.Conn
	spoken *atomic.Int64
	once   sync.Once
}

func (c *heardConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.once.Do(func() { c.spoken.Add(1) })
	}
	return n, err
}

// Listen opens a stream on this machine.
func Listen(t testing.TB) Stream {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return Stream{l, new(atomic.Int64)}
}

// Start starts a node without a cluster. It campaigns for no election, and follows any leader.
func Start(t testing.TB, o Options) *Node {
	t.Helper()
	return StartOn(t, Listen(t), o)
}

// StartOn does the same as Start, on a stream that is open.
func StartOn(t testing.TB, s Stream, o Options) *Node {
	t.Helper()
	o = o.complete()
	b := &Node{t: t, ID: o.ID, Address: raft.ServerAddress(s.Addr().String()), Log: &FaultLog{LogStore: o.Log}}
	b.Wire = o.Wire(s)
	c := raft.DefaultConfig()
	c.LocalID = o.ID
	c.HeartbeatTimeout = 100 * time.Millisecond
	c.ElectionTimeout, c.LeaderLeaseTimeout = c.HeartbeatTimeout, c.HeartbeatTimeout
	c.CommitTimeout = 5 * time.Millisecond
	c.NoLegacyTelemetry, c.Logger = true, hclog.NewNullLogger()
	if o.Config != nil {
		o.Config(c)
	}
	var err error
	if b.Raft, err = raft.NewRaft(c, o.Machine, b.Log, o.Stable, o.Snapshots, b.Wire); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Stop)
	return b
}

func (o Options) complete() Options {
	if o.ID == "" {
		o.ID = "node"
	}
	if o.Wire == nil {
		o.Wire = Wire
	}
	if o.Log == nil {
		o.Log = raft.NewInmemStore()
	}
	if o.Stable == nil {
		o.Stable = raft.NewInmemStore()
	}
	if o.Snapshots == nil {
		o.Snapshots = raft.NewInmemSnapshotStore()
	}
	if o.Machine == nil {
		o.Machine = IdleFSM{}
	}
	return o
}

// Stop closes the node and its connections. It may be called twice.
func (b *Node) Stop() {
	ctx, cancel := context.WithTimeout(context.Background(), eventually.Soon)
	defer cancel()
	if err := await.Future(ctx, b.Shutdown()); err != nil {
		b.t.Errorf("stop %s: %v", b.ID, err)
	}
	CloseWire(b.Wire)
}

// CloseWire closes a transport and its connections.
func CloseWire(wire raft.Transport) {
	if w, ok := wire.(raft.WithClose); ok {
		_ = w.Close()
	}
	if w, ok := wire.(interface{ CloseStreams() }); ok {
		w.CloseStreams()
	}
}

// Lead makes the node the only voter of a cluster with the given non-voters, and waits until it is the leader.
func (b *Node) Lead(nonvoters ...*Node) {
	b.t.Helper()
	servers := []raft.Server{{ID: b.ID, Address: b.Address}}
	for _, n := range nonvoters {
		servers = append(servers, raft.Server{ID: n.ID, Address: n.Address, Suffrage: raft.Nonvoter})
	}
	if err := b.BootstrapCluster(raft.Configuration{Servers: servers}).Error(); err != nil {
		b.t.Fatal(err)
	}
	b.AwaitLead()
}

func (b *Node) AwaitLead() {
	b.t.Helper()
	eventually.True(b.t, eventually.Soon, "the node leads", func() error {
		if b.State() != raft.Leader {
			return fmt.Errorf("is %s", b.State())
		}
		return b.VerifyLeader().Error()
	})
}

// Write commits an entry.
func (b *Node) Write() {
	b.t.Helper()
	if err := b.Apply([]byte("entry"), eventually.Soon).Error(); err != nil {
		b.t.Fatal(err)
	}
}

// Has returns an error unless the node's log is as long as that of o.
func (b *Node) Has(o *Node) error {
	if got, want := b.LastIndex(), o.LastIndex(); got != want {
		return fmt.Errorf("the log of %s ends at %d, that of %s at %d", b.ID, got, o.ID, want)
	}
	return nil
}
