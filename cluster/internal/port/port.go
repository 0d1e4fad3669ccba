package port

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/listen/connset"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// The kinds of connections. The kind is the first byte that the dialer sends.
const (
	// KindRaft carries Raft's requests; see package raftnet.
	KindRaft byte = 'R'
	// KindJournal carries batches to the leader; see rpc.Forwarder.
	KindJournal byte = 'J'
	// KindCall carries HTTP; see rpc.Client.
	KindCall byte = 'C'
	// kindProbe only asks for the identity and start history of the listening replica. The accepter
	// does not check the dialer's start history. That check sends probes itself, so two replicas
	// that probed each other would deadlock.
	kindProbe byte = 'P'

	// HandshakeTimeout bounds connecting plus the handshake, on both sides. Like the port's other
	// timeouts, it is scaled by peers.Table.ScaleTimeout.
	HandshakeTimeout = 2 * time.Second
	// maxPending bounds the connections that have not finished their handshake. At the limit, a new
	// connection evicts the oldest.
	maxPending = 256
	// maxJournals bounds the journal connections per replica. A healthy replica has one, or briefly
	// two.
	maxJournals = 8
	// maxCalls bounds the RPC connections per replica. A healthy replica has one per call in flight.
	maxCalls = 64
)

// Peer identifies a replica.
type Peer struct {
	// ID consists of 32 hexadecimal digits.
	ID string
	// Cluster is the ID of the replica's cluster, or "" if it has not joined one.
	Cluster string
}

// Local describes this replica to its Port. Its methods must be safe for concurrent use.
type Local interface {
	// Self returns this replica's ID and cluster.
	Self() Peer
	// Hello returns the description that this replica sends in each handshake.
	Hello() peers.Hello
	// DataRejected is called when a member of the cluster rejects this replica's data path. The
	// Port closes itself, and the replica must exit.
	DataRejected(reason string)
}

// Config holds the dependencies of a Port.
type Config struct {
	// Host is the machine that the Port dials from.
	Host host.Host
	// Listener accepts the connections of other replicas. The Port closes it. If it is nil, the Port only dials.
	Listener net.Listener
	Local    Local
	// Peers supplies the addresses of other replicas, and records what each handshake reveals.
	Peers *peers.Table
	// Keys holds the shared keys with which replicas authenticate each other.
	Keys *keys.Store
	// TLS holds the certificates and the TLS mode. If it is nil, all connections are plaintext.
	TLS *certs.Peers
	Log *slog.Logger
}

// Handler serves a connection whose handshake has succeeded. The handler owns the connection and
// runs in its own goroutine, which Port.Wait waits for.
type Handler func(c net.Conn, from Peer)

// Handlers are the parts of a replica that start after its Port. All are optional. A connection of a
// kind that has no handler is closed after its handshake.
type Handlers struct {
	Raft    Handler
	Journal Handler
	Call    Handler

	// IsServer reports whether a replica is in Raft's configuration. If IsServer is nil, the Port
	// treats every replica as a possible server, which must authenticate. The callback must not
	// block or call the Port.
	IsServer func(id string) bool
	// Invited is called when a cluster opens a Raft connection to this replica while the replica
	// belongs to no cluster. The callback either makes the replica join that cluster, or returns the
	// reason for not joining. The callback may wait for the disk.
	Invited func(cluster string) error
	// Misdirected is called when a member of another cluster expects one of its own replicas at this
	// address. The dialer has not authenticated. The callback must not block.
	Misdirected func(from Peer, hello peers.Hello)
	// Copy is called when another process with this replica's ID dials it. The dialer has not
	// authenticated. The callback must not block.
	Copy func(hello peers.Hello)
	// Connected is called for each new connection to or from a replica, except for probes. The
	// callback must not block.
	Connected func(id string)
}

// Port is the cluster port. It accepts and dials connections, runs their handshakes, and passes each
// accepted connection to the handler for its kind. A Port is safe for concurrent use.
type Port struct {
	Config

	// listener wraps Config.Listener; see newListener.
	listener net.Listener

	// handlers may be read only after the serving channel is closed.
	handlers Handlers
	serving  chan struct{}
	journals flow.Limiter
	calls    flow.Limiter

	// running is canceled by Close.
	running context.Context
	cancel  context.CancelFunc
	wg      await.Group

	// open holds every connection, accepted or dialed.
	open connset.Set[*trackedConn]
	// mu guards the identity of the peer in each trackedConn, and what the connection is used for.
	mu sync.Mutex
	// repeats rate-limits log messages about failed connections.
	repeats logging.Repeats
	// tlsRetries holds the IDs of the replicas for which retryTLS is running.
	tlsRetries sync.Map
	keysDiffer atomic.Bool
	// announcing is true during Announce, and rejected once a member has rejected this replica's data path.
	announcing, rejected atomic.Bool
}

// New returns a Port that is already accepting connections. The Port responds to probes and to the
// handshakes of RPC connections right away, because a starting replica contacts the others, and
// they connect back to it. Everything else waits for Serve. The caller must call Close and then
// Wait.
func New(cfg Config) *Port {
	running, cancel := context.WithCancel(context.Background())
	p := &Port{
		Config:  cfg,
		serving: make(chan struct{}),
		running: running,
		cancel:  cancel,
	}
	p.journals = flow.Limiter{Max: maxJournals, Known: p.isKnownServer}
	p.calls = flow.Limiter{Max: maxCalls, Known: p.isKnownServer}
	p.Keys.Subscribe(p.DropUnauthenticated)
	if cfg.Listener != nil {
		p.listener = newListener(cfg)
		p.wg.Go(p.acceptLoop)
	}
	return p
}

// Serve starts passing connections to h. It does not block, and must be called at most once.
func (p *Port) Serve(h Handlers) {
	p.handlers = h
	close(p.serving)
}

// served returns the handlers, or the zero Handlers if Serve has not been called yet.
func (p *Port) served() Handlers {
	select {
	case <-p.serving:
		return p.handlers
	default:
		return Handlers{}
	}
}

// isKnownServer reports whether a replica is known to be in Raft's configuration.
func (p *Port) isKnownServer(id string) bool {
	isServer := p.served().IsServer
	return isServer != nil && isServer(id)
}

// mayBeServer is like isKnownServer, but returns true while Raft's configuration is unknown.
func (p *Port) mayBeServer(id string) bool {
	isServer := p.served().IsServer
	return isServer == nil || isServer(id)
}

// noteConnection records a new connection as a sign that the replica is alive.
func (p *Port) noteConnection(id string) {
	p.Peers.RecordContact(id)
	p.connected(id)
}

func (p *Port) connected(id string) {
	if notify := p.served().Connected; notify != nil {
		notify(id)
	}
}

// Self returns this replica's ID and cluster.
func (p *Port) Self() Peer { return p.Local.Self() }

// Addr returns the address that the Port listens on.
func (p *Port) Addr() net.Addr { return p.listener.Addr() }

// IsClosed reports whether Close was called.
func (p *Port) IsClosed() bool { return p.running.Err() != nil }

// Close closes the listener and every connection, including those in a TLS handshake, and makes
// later dials fail. Close does not wait for other replicas, and may be called more than once.
func (p *Port) Close() {
	if p.listener != nil {
		_ = p.listener.Close()
	}
	p.cancel()
	p.open.Close()
}

// Wait blocks until all handlers and other goroutines of the Port have returned. Call Close first.
func (p *Port) Wait() { p.wg.Wait() }
