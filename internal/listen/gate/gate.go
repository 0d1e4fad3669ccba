// Package gate decides which connections a port accepts: from allowed networks, and up to a number in all and from one
// address. It also bounds how many requests wait for changes. It starts no goroutine.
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
	// answerTimeout is short, because no other connection is accepted meanwhile.
	answerTimeout = 10 * time.Millisecond
	// maxSilent is how many connections from outside the allowed networks may be open without
	// having sent anything. Those are the checks of load balancers, which end after a moment.
	maxSilent = 16
)

// Config has the rules of a Gate. A number of 0 means no limit.
type Config struct {
	Name          string       // of the port in the log, such as TCP
	Allow         Networks     // none for all
	Max           int          // connections at the same time
	MaxPerAddress int          // of them from one IP address
	Proxies       Networks     // connections from there are of the client that Conn.Identify names
	Answer        []byte       // for a refused connection; nil for none
	Logger        *slog.Logger // required
	Counters      *counters.Set
}

// Gate counts the open connections of a port, from accept to close. So TLS handshakes in progress
// count too. Its methods may be called from any goroutine.
type Gate struct {
	cfg      Config
	refusals *Refusals

	mu     sync.Mutex
	open   int
	from   map[netip.Addr]int // open connections by address
	silent int                // connections with a refusal that waits; they are not in the other two
}

// New returns a Gate without connections.
func New(cfg Config) *Gate {
	return &Gate{
		cfg:      cfg,
		from:     make(map[netip.Addr]int),
		refusals: NewRefusals(cfg.Name, cfg.Logger, cfg.Counters, counters.Limits),
	}
}

// Listen returns a listener that accepts from l what the rules allow, and closes all else. Its
// connections are each a *Conn. If there are no rules, it returns l.
//
// A client from outside the allowed networks is refused when it sends its first byte, because load
// balancers check a port by connecting to it.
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

// Admit returns a new connection as a Conn, or closes it and returns false.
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

	// due is what happens at the first byte, nil for nothing. Only the goroutine that reads uses it.
	due *refusal

	// Guarded by the gate's mu.
	client  netip.Addr // that it counts for; zero while it is only known to come from a proxy
	counted bool
	silent  bool
	closed  bool
}

// refusal says which rule refuses which client, and why.
type refusal struct {
	client net.Addr
	rule   string
	reason error
}

// Identify applies the rules for addresses to a connection from a proxy. If they refuse its client,
// it closes the connection and returns false.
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

// Begin says that the client has sent its first byte. That is the first one after the header of a
// proxy, which only the caller can tell apart. If the client is in no allowed network, Begin closes
// the connection and returns an error.
func (c *Conn) Begin() error {
	if c.due == nil {
		return nil
	}
	r := c.due
	c.due = nil
	c.refuse(*r)
	return r.reason
}

// CloseWrite closes the sending side, so that the client can read the last answer.
func (c *Conn) CloseWrite() error { return CloseWrite(c.Conn) }

// NetConn returns the connection of the socket, as that of tls.Conn does.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// pass counts a connection if the rules allow it, and else refuses it, now or at its first byte.
// shown is its address in the log.
func (c *Conn) pass(shown net.Addr, client netip.Addr, isNew bool) bool {
	rule, err := c.gate.enter(c, client, isNew)
	if err == nil || errors.Is(err, net.ErrClosed) {
		return err == nil
	}
	r := refusal{shown, rule, err}
	if rule == allowRule && c.gate.enterSilent(c) {
		c.due = &r
		return true
	}
	c.refuse(r)
	return false
}

// refuse counts and logs a refusal, answers the client and closes the connection.
func (c *Conn) refuse(r refusal) {
	c.gate.refusals.Add(r.client, r.rule, r.reason.Error())
	if c.gate.cfg.Answer != nil {
		_ = c.SetWriteDeadline(time.Now().Add(answerTimeout))
		_, _ = c.Write(c.gate.cfg.Answer) // a few bytes, which the kernel takes at once
	}
	_ = c.Close()
}

const allowRule = "allow-nsqd"

// enter counts a connection. It returns the name of the rule that refuses it, and an error that says why.
func (g *Gate) enter(c *Conn, client netip.Addr, isNew bool) (rule string, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := client.IsValid()
	switch {
	case c.closed:
		return "", net.ErrClosed
	case known && len(g.cfg.Allow) > 0 && !g.cfg.Allow.Contains(client):
		return allowRule, fmt.Errorf("%s is in no allowed network", client)
	case isNew && g.cfg.Max > 0 && g.open >= g.cfg.Max:
		return "max-connections", fmt.Errorf("there are %d connections already", g.open)
	case known && g.cfg.MaxPerAddress > 0 && g.from[client] >= g.cfg.MaxPerAddress:
		return "max-connections-per-address", fmt.Errorf("%s has %d connections already", client, g.from[client])
	}
	if isNew {
		c.counted = true
		g.open++
	}
	if known {
		c.client = client
		g.from[client]++
	}
	return "", nil
}

// enterSilent counts a connection among the silent ones instead of the others. It returns false if there are too many.
func (g *Gate) enterSilent(c *Conn) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.silent == maxSilent || c.closed {
		return false
	}
	if c.counted { // it comes from a proxy
		g.open--
	}
	g.silent++
	c.counted, c.silent = false, true
	return true
}

// leave ends the count of a connection. It may be called more than once.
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
		if g.from[c.client]--; g.from[c.client] == 0 {
			delete(g.from, c.client)
		}
	}
	c.counted, c.silent, c.client, c.closed = false, false, netip.Addr{}, true
}
