package dualport

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/listen/connset"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// handshake is the first byte of a TLS connection.
const handshake = 0x16

// Config configures a Listener.
type Config struct {
	Name      string          // of the listener in the log, such as "HTTP"
	TLS       *tls.Config     // nil: all connections are plain
	Timeout   time.Duration   // for the first byte, and again for the handshake
	TLSOnly   bool            // plain connections are closed
	Logger    *slog.Logger    // required
	FlagNames certs.FlagNames // names the options of the listener in the log
	Counters  *counters.Set
	// ProxyFrom has the networks of proxies. A connection from there must begin with a header of
	// the PROXY protocol, and has the client's address as its remote one.
	ProxyFrom gate.Networks
	// OnFailure, if not nil, is called when a client fails the handshake or lacks required TLS. It is
	// not called for clients that just hang up, as port scans and health checks do.
	OnFailure func(client net.Addr, cause string)
}

// Listener returns plain connections, and *tls.Conn after a successful handshake.
type Listener struct {
	net.Listener
	cfg      Config
	accepted chan accepted
	closing  chan struct{}
	once     sync.Once
	pending  connset.Set[net.Conn] // not returned by Accept yet
	refusals *gate.Refusals
}

// proxyPolicy implements proxyproto.ConnPolicyFunc. Other clients must not choose their own address.
func (c Config) proxyPolicy(o proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
	if c.ProxyFrom.Contains(gate.AddressOf(o.Upstream)) {
		return proxyproto.USE, nil // prepare refuses clients without a header, but not those that send nothing
	}
	return proxyproto.SKIP, nil
}

type accepted struct {
	conn net.Conn
	err  error
}

// New returns a Listener that accepts from l, and owns it.
func New(l net.Listener, cfg Config) *Listener {
	if len(cfg.ProxyFrom) > 0 {
		l = &proxyproto.Listener{Listener: l, ReadHeaderTimeout: cfg.Timeout, ConnPolicy: cfg.proxyPolicy}
	}
	d := &Listener{
		Listener: l,
		cfg:      cfg,
		accepted: make(chan accepted),
		closing:  make(chan struct{}),
		refusals: gate.NewRefusals(cfg.Name, cfg.Logger, cfg.Counters, counters.Handshakes),
	}
	go d.run()
	return d
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.accepted:
		return a.conn, a.err
	case <-l.closing:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It also closes the connections that Accept has not returned, and waits for their
// goroutines.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closing) })
	err := l.Listener.Close()
	l.pending.Close()
	<-l.pending.Drained()
	return err
}

// run accepts until Close.
func (l *Listener) run() {
	for {
		conn, err := l.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			l.hand(accepted{err: err}) // the server waits after some errors before it accepts again
			continue
		}
		if !l.pending.Add(conn) {
			_ = conn.Close()
			return
		}
		go func() {
			defer l.pending.Remove(conn)
			if ready := l.prepare(conn); ready != nil && !l.hand(accepted{conn: ready}) {
				_ = ready.Close()
			}
		}()
	}
}

// hand waits until Accept returns a. It returns false after Close.
func (l *Listener) hand(a accepted) bool {
	select {
	case l.accepted <- a:
		return true
	case <-l.closing:
		return false
	}
}

// prepare returns the connection for Accept, or closes it and returns nil.
func (l *Listener) prepare(raw net.Conn) net.Conn {
	c := &conn{Conn: raw}
	_ = raw.SetReadDeadline(time.Now().Add(l.cfg.Timeout))
	proxied, _ := raw.(*proxyproto.Conn)
	if !identify(proxied) {
		return nil
	}
	if n, _ := raw.Read(c.first[:]); n == 0 {
		_ = raw.Close() // a port scan, or a health check
		return nil
	}
	if proxied != nil && proxied.ProxyHeader() == nil {
		l.refuse(c, "no_proxy_header", "it comes from a network of -proxy-protocol-from, and has no PROXY header")
		return nil
	}
	if counted := countedBelow(proxied); counted != nil && counted.Begin() != nil {
		return nil
	}
	_ = raw.SetReadDeadline(time.Time{})
	c.unread = true
	if c.first[0] != handshake || l.cfg.TLS == nil {
		if l.cfg.TLSOnly {
			l.reportFailure(c, "no_tls")
			l.refuse(c, "no_tls", "it does not speak TLS, and "+l.cfg.FlagNames.TLSOnly)
			return nil
		}
		return c
	}
	secure := tls.Server(c, l.cfg.TLS)
	ctx, cancel := context.WithTimeout(context.Background(), l.cfg.Timeout)
	defer cancel()
	if err := secure.HandshakeContext(ctx); errors.Is(err, net.ErrClosed) { // by Close
		return nil
	} else if err != nil {
		cause, reason := l.cfg.FlagNames.Explain(err)
		l.reportFailure(c, cause)
		l.refuse(c, cause, reason)
		return nil
	}
	return secure
}

// identify waits for the PROXY header of a connection from a proxy, and tells its Gate the client's
// address. It returns false if the Gate has refused the client. proxied is nil for other
// connections.
func identify(proxied *proxyproto.Conn) bool {
	counted := countedBelow(proxied)
	return counted == nil || proxied.ProxyHeader() == nil || counted.Identify(proxied.RemoteAddr())
}

// countedBelow returns the connection from a proxy as its Gate has it, or nil if there is no Gate or no proxy.
func countedBelow(proxied *proxyproto.Conn) *gate.Conn {
	if proxied == nil {
		return nil
	}
	counted, _ := proxied.Raw().(*gate.Conn)
	return counted
}

func (l *Listener) reportFailure(c net.Conn, cause string) {
	if l.cfg.OnFailure != nil && cause != certs.CauseInterrupted {
		l.cfg.OnFailure(c.RemoteAddr(), cause)
	}
}

// refuse logs the reason and closes a connection. rule names it for the counters.
func (l *Listener) refuse(c net.Conn, rule, reason string) {
	l.refusals.Add(c.RemoteAddr(), rule, reason)
	_ = c.Close()
}

// conn is a connection whose first byte has been read.
type conn struct {
	net.Conn
	first  [1]byte
	unread bool // first is still to be returned by Read
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	if c.unread && len(b) > 0 {
		c.unread = false
		return copy(b, c.first[:]), nil
	}
	return c.Conn.Read(b)
}

// NetConn returns the connection of the socket, as that of tls.Conn does.
func (c *conn) NetConn() net.Conn {
	if proxied, is := c.Conn.(*proxyproto.Conn); is {
		return proxied.Raw()
	}
	return c.Conn
}

// CloseWrite closes the sending side, so that the client can read the last answer.
func (c *conn) CloseWrite() error { return gate.CloseWrite(c.NetConn()) }
