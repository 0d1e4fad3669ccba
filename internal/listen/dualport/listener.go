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
	// Name identifies the listener in the log, such as "HTTP".
	Name string
	// TLS is nil if the listener does not offer TLS.
	TLS *tls.Config
	// Timeout bounds the wait for the first byte. The handshake then gets the same amount of time
	// again.
	Timeout time.Duration
	// TLSOnly rejects plaintext connections.
	TLSOnly bool
	// Logger is required.
	Logger *slog.Logger
	// FlagNames names the flags that log messages refer the operator to.
	FlagNames certs.FlagNames
	Counters  *counters.Set
	// ProxyFrom lists the networks of trusted proxies. A connection from one of them must begin
	// with a PROXY header. The client address in that header becomes the connection's remote
	// address.
	ProxyFrom gate.Networks
	// OnFailure, if not nil, is called when a client fails the handshake or lacks required TLS.
	// OnFailure is not called for clients that just hang up, as port scans and health checks do.
	OnFailure func(client net.Addr, cause string)
}

// Listener returns plaintext connections as they are, and TLS connections as *tls.Conn after a
// successful handshake.
type Listener struct {
	net.Listener
	cfg      Config
	accepted chan accepted
	closing  chan struct{}
	once     sync.Once
	// pending holds the connections that Accept has not returned yet.
	pending    connset.Set[net.Conn]
	rejections *gate.Rejections
}

// proxyPolicy implements proxyproto.ConnPolicyFunc. Only trusted proxies may claim another address.
func (c Config) proxyPolicy(o proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
	if c.ProxyFrom.Contains(gate.AddressOf(o.Upstream)) {
		// Return USE, because REQUIRE would also reject health checks that send nothing. The
		// prepare method checks for the header instead.
		return proxyproto.USE, nil
	}
	return proxyproto.SKIP, nil
}

type accepted struct {
	conn net.Conn
	err  error
}

// New returns a Listener that accepts from l and takes ownership of l.
func New(l net.Listener, cfg Config) *Listener {
	if len(cfg.ProxyFrom) > 0 {
		l = &proxyproto.Listener{Listener: l, ReadHeaderTimeout: cfg.Timeout, ConnPolicy: cfg.proxyPolicy}
	}
	d := &Listener{
		Listener:   l,
		cfg:        cfg,
		accepted:   make(chan accepted),
		closing:    make(chan struct{}),
		rejections: gate.NewRejections(cfg.Name, cfg.Logger, cfg.Counters, counters.Handshakes),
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
			// Pass the error on, so that the server can back off.
			l.hand(accepted{err: err})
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

// hand passes a connection or an error to Accept. It returns false if the listener is closed first.
func (l *Listener) hand(a accepted) bool {
	select {
	case l.accepted <- a:
		return true
	case <-l.closing:
		return false
	}
}

// prepare returns the connection that Accept should return. If there is none to return, prepare
// closes the raw connection and returns nil.
func (l *Listener) prepare(raw net.Conn) net.Conn {
	c := &conn{Conn: raw}
	_ = raw.SetReadDeadline(time.Now().Add(l.cfg.Timeout))
	proxied, _ := raw.(*proxyproto.Conn)
	if !identify(proxied) {
		return nil
	}
	if n, _ := raw.Read(c.first[:]); n == 0 {
		_ = raw.Close() // This was a port scan or a health check.
		return nil
	}
	if proxied != nil && proxied.ProxyHeader() == nil {
		l.reject(c, "no_proxy_header", "it comes from a network of -proxy-protocol-from, and has no PROXY header")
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
			l.reject(c, "no_tls", "it does not speak TLS, and "+l.cfg.FlagNames.TLSOnly)
			return nil
		}
		return c
	}
	secure := tls.Server(c, l.cfg.TLS)
	ctx, cancel := context.WithTimeout(context.Background(), l.cfg.Timeout)
	defer cancel()
	if err := secure.HandshakeContext(ctx); errors.Is(err, net.ErrClosed) { // The listener was closed.
		return nil
	} else if err != nil {
		cause, reason := l.cfg.FlagNames.Explain(err)
		l.reportFailure(c, cause)
		l.reject(c, cause, reason)
		return nil
	}
	return secure
}

// identify waits for the PROXY header and passes the client's address to the gate. It returns false
// if the gate rejects the client. The argument is nil for a connection that does not come from a
// proxy.
func identify(proxied *proxyproto.Conn) bool {
	counted := countedBelow(proxied)
	return counted == nil || proxied.ProxyHeader() == nil || counted.Identify(proxied.RemoteAddr())
}

// countedBelow returns the gate.Conn underneath a proxied connection, or nil if there is none.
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

// reject logs the reason and closes the connection. ruleLabel is the label in the metrics.
func (l *Listener) reject(c net.Conn, ruleLabel, reason string) {
	l.rejections.Add(c.RemoteAddr(), ruleLabel, reason)
	_ = c.Close()
}

// conn is a connection whose first byte has been read.
type conn struct {
	net.Conn
	first [1]byte
	// unread is set until Read has returned the first byte.
	unread bool
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	if c.unread && len(b) > 0 {
		c.unread = false
		return copy(b, c.first[:]), nil
	}
	return c.Conn.Read(b)
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (c *conn) NetConn() net.Conn {
	if proxied, is := c.Conn.(*proxyproto.Conn); is {
		return proxied.Raw()
	}
	return c.Conn
}

// CloseWrite half-closes the connection, so that the client can read the last response.
func (c *conn) CloseWrite() error { return gate.CloseWrite(c.NetConn()) }
