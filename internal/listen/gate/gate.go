// Package gate applies admission control to a port: allowed networks, a total connection limit and
// a limit per address. It also limits the number of concurrent long polls and watch streams, and
// retries failed accepts. It starts no goroutines.
package gate

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

const (
	// responseTimeout bounds the write of a rejection. It is short because the accept loop is
	// blocked meanwhile.
	responseTimeout = 10 * time.Millisecond
	// maxSilent limits the number of silent connections: those that come from outside the allowed
	// networks but have sent no data yet. They are kept open so that a load balancer's TCP health
	// check succeeds.
	maxSilent = 16
)

// Config holds the rules of a Gate. A limit of 0 means unlimited.
type Config struct {
	// Name identifies the port in the log, such as "TCP".
	Name string
	// Allow lists the networks that may connect. If the list is empty, any client may connect.
	Allow Networks
	// Max limits the number of concurrent connections.
	Max int
	// MaxPerAddress limits the number of concurrent connections from one IP address.
	MaxPerAddress int
	// Proxies lists the networks of proxies. A connection from a proxy counts against the real
	// client, whose address is passed to Conn.Identify.
	Proxies Networks
	// Response, if not nil, is sent on a rejected connection before it is closed.
	Response []byte
	// Logger is required.
	Logger   *slog.Logger
	Counters *counters.Set
}

// Gate counts the open connections of a port from accept to close, including those that are still
// in the TLS handshake. It is safe for concurrent use.
type Gate struct {
	cfg        Config
	rejections *Rejections

	mu   sync.Mutex
	open int
	// countByAddr counts the open connections of each address.
	countByAddr map[netip.Addr]int
	// silent counts the connections that will be rejected when they send their first byte. They are
	// not counted in Gate.open or Gate.countByAddr.
	silent int
}

// New returns a Gate with the given rules.
func New(cfg Config) *Gate {
	return &Gate{
		cfg:         cfg,
		countByAddr: make(map[netip.Addr]int),
		rejections:  NewRejections(cfg.Name, cfg.Logger, cfg.Counters, counters.Limits),
	}
}

// Listen wraps l so that it returns allowed connections as *Conn and closes all others. If there
// are no rules, Listen returns l itself.
//
// A client from outside the allowed networks is rejected only when it sends its first byte, because
// load balancers check a port by connecting to it.
func (g *Gate) Listen(l net.Listener) net.Listener {
	if len(g.cfg.Allow) == 0 && g.cfg.Max == 0 && g.cfg.MaxPerAddress == 0 {
		return l
	}
	return &listener{l, g}
}

type listener struct {
	net.Listener
	gate *Gate
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if c, ok := l.gate.Admit(nc); ok {
			return c, nil
		}
	}
}

// Admit wraps a new connection as a Conn, or closes it and returns false if the rules reject it.
func (g *Gate) Admit(nc net.Conn) (*Conn, bool) {
	c := &Conn{Conn: nc, gate: g}
	client := AddressOf(nc.RemoteAddr())
	if g.cfg.Proxies.Contains(client) {
		client = netip.Addr{}
	}
	return c, c.pass(nc.RemoteAddr(), client, true)
}

// Conn is a connection that its Gate counts until Close.
type Conn struct {
	net.Conn
	gate *Gate

	// due, if not nil, is a rejection that is postponed until the client sends its first byte. Only
	// the reading goroutine uses it.
	due *rejection

	// The fields below are guarded by the gate's mu. client is the address that this connection is
	// counted against, and is zero until a proxy has identified the client.
	client  netip.Addr
	counted bool
	silent  bool
	closed  bool
}

// rejection records which rule rejects a client, and why.
type rejection struct {
	client net.Addr
	rule   string
	reason error
}

// Identify applies the per-address rules to the real client of a proxied connection. If the rules
// reject the client, Identify closes the connection and returns false.
func (c *Conn) Identify(client net.Addr) bool { return c.pass(client, AddressOf(client), false) }

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.gate.leave(c)
	return c.Conn.Close()
}

// Read implements net.Conn. It calls Begin for the first byte.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && c.due != nil {
		return 0, c.Begin()
	}
	return n, err
}

// Begin reports that the client has sent its first byte. For a proxied connection that is the first
// byte after the PROXY header, which only the caller can recognize. If the client is outside the
// allowed networks, Begin closes the connection and returns an error.
func (c *Conn) Begin() error {
	if c.due == nil {
		return nil
	}
	r := c.due
	c.due = nil
	c.reject(*r)
	return r.reason
}

// CloseWrite half-closes the connection, so that the client can read the last response.
func (c *Conn) CloseWrite() error { return CloseWrite(c.Conn) }

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// pass counts the connection if the rules allow it. Otherwise it rejects the connection, either now
// or at its first byte. loggedAddr is the address that appears in the log.
func (c *Conn) pass(loggedAddr net.Addr, client netip.Addr, isNew bool) bool {
	rule, err := c.gate.enter(c, client, isNew)
	if err == nil || errors.Is(err, net.ErrClosed) {
		return err == nil
	}
	r := rejection{loggedAddr, rule, err}
	if rule == allowRule && c.gate.enterSilent(c) {
		c.due = &r
		return true
	}
	c.reject(r)
	return false
}

// reject counts and logs a rejection, sends the configured response and closes the connection.
func (c *Conn) reject(r rejection) {
	c.gate.rejections.Add(r.client, r.rule, r.reason.Error())
	if c.gate.cfg.Response != nil {
		_ = c.SetWriteDeadline(time.Now().Add(responseTimeout))
		// The write does not block, because the response fits in the socket buffer.
		_, _ = c.Write(c.gate.cfg.Response)
	}
	_ = c.Close()
}

const allowRule = "allow-nsqd"

// enter counts a connection, or returns the name of the rule that rejects it and the reason.
func (g *Gate) enter(c *Conn, client netip.Addr, isNew bool) (rule string, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := client.IsValid()
	switch {
	case c.closed:
		return "", net.ErrClosed
	case known && len(g.cfg.Allow) > 0 && !g.cfg.Allow.Contains(client):
		return allowRule, fmt.Errorf("%s is not in an allowed network", client)
	case isNew && g.cfg.Max > 0 && g.open >= g.cfg.Max:
		return "max-connections", fmt.Errorf("the limit of %d connections is reached", g.open)
	case known && g.cfg.MaxPerAddress > 0 && g.countByAddr[client] >= g.cfg.MaxPerAddress:
		return "max-connections-per-address", fmt.Errorf("%s has %d connections already", client, g.countByAddr[client])
	}
	if isNew {
		c.counted = true
		g.open++
	}
	if known {
		c.client = client
		g.countByAddr[client]++
	}
	return "", nil
}

// enterSilent moves a connection to the count of silent connections. It returns false if there are
// too many of them.
func (g *Gate) enterSilent(c *Conn) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.silent == maxSilent || c.closed {
		return false
	}
	// A proxied connection was counted before its client was known.
	if c.counted {
		g.open--
	}
	g.silent++
	c.counted = false
	c.silent = true
	return true
}

// leave stops counting a connection. It is idempotent.
func (g *Gate) leave(c *Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.counted {
		g.open--
	}
	if c.silent {
		g.silent--
	}
	if c.client.IsValid() {
		if g.countByAddr[c.client]--; g.countByAddr[c.client] == 0 {
			delete(g.countByAddr, c.client)
		}
	}
	c.counted = false
	c.silent = false
	c.client = netip.Addr{}
	c.closed = true
}
