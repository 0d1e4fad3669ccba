package wire

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire/intake"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/listen/connset"
	"github.com/raftlookupd/raftlookupd/internal/listen/dualport"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// The kinds of connections. The kind is the first byte of a connection.
const (
	KindRaft    byte = 'R' // calls of Raft, see Transport
	KindJournal byte = 'J' // batches for the leader, see Forwarder
	KindCall    byte = 'C' // HTTP, see Client
	// kindProbe asks only which start of a replica listens there. It is answered before the dialer
	// is judged, because two replicas that judge each other would otherwise wait for each other.
	kindProbe byte = 'P'

	// greetingTimeout bounds the greeting on both sides, and the time to connect. See Book.ScaleTimeout for
	// this and other waits.
	greetingTimeout = 2 * time.Second
	// maxArrivals bounds the connections that are greeting. The oldest is closed for a new one.
	maxArrivals = 256
)

// errArrivals is why a connection is closed in its greeting.
var errArrivals = errors.New("too many connections begin at once")

// ErrCut is the result of a connection that Port.Cut refuses.
var ErrCut = errors.New("the network is cut")

// Peer identifies a replica.
type Peer struct {
	ID      string // 32 hexadecimal digits
	Cluster string // id of its cluster, "" for none
}

// Local tells a Port about this replica. Its methods may be called from any goroutine.
type Local interface {
	// Self returns the id and the cluster of this replica.
	Self() Peer
	// IsServer reports whether a replica is one of Raft's servers.
	IsServer(id string) bool
	// Invited is called when this replica is of no cluster, and Raft of a cluster connects to it.
	// It returns nil when this replica has joined that cluster, and the reason otherwise. It may
	// wait for the disk.
	Invited(cluster string) error
	// Hello returns the description of this replica for others.
	Hello() peers.Hello
	// DataRefused is called when another replica of the cluster refuses the data path of this one, which must end.
	DataRefused(reason string)
}

// Port is the cluster port. It accepts and dials connections, exchanges greetings, and hands
// accepted connections to the handler of their kind. The exported fields must be set before Serve.
type Port struct {
	Listener net.Listener
	Handle   map[byte]func(net.Conn, Peer) // by kind; a handler owns its connection, and runs in its own goroutine
	Book     *peers.Table                  // what is known of the other replicas
	TLS      *certs.Peers                  // nil for plain connections only
	Keys     *keys.Store                   // the secrets that this replica shares with the others

	RetryTLS time.Duration // how long a replica with which a TLS handshake has failed stays without TLS

	Connected func(id string) // is called for each new connection with a replica; must not block

	Cut func(id string) bool // cuts the network to a replica while it returns true; for tests, and may be nil

	Begun chan struct{} // closed by the owner when Raft and gossip run; Raft and journals are not served before

	self    Local
	log     *slog.Logger
	running context.Context // ends with HangUp
	end     context.CancelFunc
	wg      await.Group
	open    connset.Set[*trackedConn] // all connections, accepted and dialled
	mu      sync.Mutex
	refused logging.Repeats // by host and id
	retries sync.Map        // ids of replicas, see retryTLS

	// batchLost is when a forwarded batch last failed to arrive, or nil if one has been answered since.
	batchLost atomic.Pointer[time.Time]
}

// NewPort returns the Port of a listener. It accepts no connection before Serve.
func NewPort(l net.Listener, s Local, log *slog.Logger) *Port {
	running, end := context.WithCancel(context.Background())
	return &Port{
		Listener:  l,
		self:      s,
		log:       log,
		Book:      peers.NewTable(),
		running:   running,
		end:       end,
		RetryTLS:  time.Minute,
		Keys:      new(keys.Store),
		Connected: func(string) {},
		Begun:     make(chan struct{}),
		refused:   logging.Repeats{Every: logging.RepeatEvery},
		Handle:    map[byte]func(net.Conn, Peer){kindProbe: func(c net.Conn, _ Peer) { _ = c.Close() }},
	}
}

// Go runs f in a goroutine that Wait waits for.
func (p *Port) Go(f func()) { p.wg.Go(f) }

// Serve starts to accept connections, until HangUp. It does not block.
func (p *Port) Serve() {
	p.Listener = &arrivals{p.Listener, &intake.Limiter{Max: maxArrivals}} // below TLS, because its handshakes count too
	if p.TLS != nil {
		p.Listener = dualport.New(p.Listener, dualport.Config{
			Name:      "cluster port",
			TLS:       p.TLS.Server(),
			TLSOnly:   p.TLS.Required,
			Timeout:   p.Book.ScaleTimeout(greetingTimeout),
			Logger:    p.log,
			FlagNames: certs.ForReplicas,
			Counters:  p.TLS.Counters,
		})
	}
	listener := p.Listener
	p.wg.Go(func() {
		for {
			c, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil {
				if left, ok := p.refused.Pass(time.Now(), "accept"); ok {
					p.log.Warn("cluster port: accept failed", "error", err, "left_out", left)
				}
				time.Sleep(50 * time.Millisecond)
				continue
			}
			p.wg.Go(func() { p.accept(c) })
		}
	})
}

// arrivals is a listener that bounds the connections whose greeting is not complete.
type arrivals struct {
	net.Listener
	limiter *intake.Limiter
}

// Accept implements net.Listener.
func (a *arrivals) Accept() (net.Conn, error) {
	c, err := a.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return a.limiter.Admit(c, ""), nil
}

// accept greets a connection and runs its handler.
func (p *Port) accept(raw net.Conn) {
	arrival, _ := layerOf[*intake.LimitedConn](raw) // see arrivals
	c, ok := p.track(raw)
	if !ok {
		arrival.Leave()
		return
	}
	g, err := p.acceptGreeting(c)
	if !arrival.Leave() {
		err = errArrivals
	}
	if err != nil {
		p.logRefused(raw.RemoteAddr(), g.from.ID, err)
		_ = c.Close()
		return
	}
	p.signOfLife(g.from.ID)
	p.Handle[g.kind](c, g.from)
}

// logRefused logs the first refused connection of a source, and then one summary a minute. It does
// not log silent ones. Refused data paths are logged by judge instead.
func (p *Port) logRefused(from net.Addr, id string, err error) {
	var history *errHistory
	if errors.As(err, &history) || errors.Is(err, errSilent) {
		return
	}
	host, _, _ := net.SplitHostPort(from.String())
	left, ok := p.refused.Pass(time.Now(), host+" "+id)
	if !ok {
		return
	}
	if left > 0 {
		p.log.Warn("cluster port: refused more connections", "from", host, "count", left+1, "newest_error", err)
		return
	}
	p.log.Warn("cluster port: refused a connection", "from", from.String(), "error", err)
}

// signOfLife records a new connection with a replica.
func (p *Port) signOfLife(id string) {
	p.Book.Heard(id)
	p.Connected(id)
}

// IsClosed reports whether HangUp was called.
func (p *Port) IsClosed() bool { return p.running.Err() != nil }

// HangUp closes the listener and all connections, also those in a TLS handshake, and refuses new
// ones. It does not wait for other replicas.
func (p *Port) HangUp() {
	_ = p.Listener.Close()
	p.end()
	p.open.Close()
}

// Drop closes all connections. New ones are still accepted.
func (p *Port) Drop() { p.open.CloseIf(func(*trackedConn) bool { return true }) }

// Wait blocks until the goroutines of all connections have ended.
func (p *Port) Wait() { p.wg.Wait() }
