package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/simnet"
)

const (
	clusterPortNumber = "4162"
	gossipPortNumber  = 4163
	// drainTime lets the goroutines finish that outlive a replica, such as memberlist's probes.
	drainTime = time.Minute
)

// world is the simulated network of one test.
type world struct {
	*simnet.Network
	machines atomic.Int32
}

// worlds maps each test that runs in inBubble to its *world.
var worlds sync.Map

// inBubble runs a test in a synctest bubble, with a simulated network for its replicas.
//
// The tests of this package do not run in parallel. They never wait in real time, and some of them measure the heap.
func inBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		worlds.Store(t, &world{Network: simnet.New(1)})
		t.Cleanup(func() {
			time.Sleep(drainTime)
			worlds.Delete(t)
		})
		test(t)
	})
}

// runInBubble is like inBubble for a subtest. A bubble cannot have subtests, so each needs its own.
func runInBubble(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { inBubble(t, test) })
}

func worldOf(t testing.TB) *world {
	t.Helper()
	w, ok := worlds.Load(t)
	if !ok {
		t.Fatal("a test that uses the network must run in inBubble")
	}
	return w.(*world)
}

// newHost adds a machine to the test's network, and returns it with its IP address. A benchmark gets the real machine.
func newHost(t testing.TB) (h host.Host, ip string) {
	t.Helper()
	if _, ok := t.(*testing.B); ok {
		return host.Host{Network: realNetwork{}}, "127.0.0.1"
	}
	w := worldOf(t)
	n := w.machines.Add(1)
	ip = fmt.Sprintf("10.1.%d.%d", n/250, n%250+1)
	return w.Add(fmt.Sprint("host", n), ip).Host(), ip
}

// realNetwork is the operating system's network in a form that can be wrapped.
type realNetwork struct{ host.Host }

func (realNetwork) Hostname() (string, error) { return os.Hostname() }

// listen opens a TCP port on a new machine.
func listen(t testing.TB) net.Listener {
	t.Helper()
	h, ip := newHost(t)
	return listenOn(t, h, net.JoinHostPort(ip, "0"))
}

func listenOn(t testing.TB, h host.Host, address string) net.Listener {
	t.Helper()
	l, err := h.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// dialingNetwork is a network whose dials go through a function of the test.
type dialingNetwork struct {
	host.Network
	dial dialFunc
}

func (n dialingNetwork) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return n.dial(ctx, network, address)
}

var errCut = errors.New("the network is cut")

// link is the direction from the replica with one index in a testCluster to another.
type link struct{ from, to int }

// firewall filters the connections between the cluster ports of a testCluster. It leaves gossip alone. Unlike a link of
// package simnet, it distinguishes who has opened a connection, and it also works on the real network of a benchmark.
type firewall struct {
	mu      sync.Mutex
	indexOf map[string]int // by the address of the cluster port
	blocked map[link]bool
	conns   map[link][]net.Conn
	drops   func(l link, written []byte) bool
}

func newFirewall() *firewall {
	return &firewall{indexOf: map[string]int{}, blocked: map[link]bool{}, conns: map[link][]net.Conn{}}
}

// protect puts the i-th replica behind the firewall. cfg must have its listener.
func (f *firewall) protect(i int, cfg *Config) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.indexOf[cfg.Listener.Addr().String()] = i
	below := cfg.Host.Network
	_, isReal := below.(realNetwork)
	cfg.Host.Network = dialingNetwork{below, func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := below.DialContext(ctx, network, address)
		f.mu.Lock()
		defer f.mu.Unlock()
		to, known := f.indexOf[address]
		if err != nil || !known {
			return conn, err
		}
		l := link{i, to}
		if f.blocked[l] {
			_ = conn.Close()
			return nil, errCut
		}
		f.conns[l] = append(f.conns[l], conn)
		if isReal {
			return conn, nil
		}
		return filteredConn{conn.(host.TCPConn), f, l}, nil
	}}
}

// block closes the connections that were opened over a link, and makes further dials fail.
func (f *firewall) block(l link) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocked[l] = true
	for _, conn := range f.conns[l] {
		_ = conn.Close()
	}
	delete(f.conns, l)
}

// dropAppends makes the AppendEntries requests fail for which drops returns true. It does not work with TLS.
func (f *firewall) dropAppends(drops func(l link, heartbeat bool) bool) {
	f.drop(func(l link, p []byte) bool {
		return bytes.Contains(p, []byte("PrevLogEntry")) && drops(l, bytes.Contains(p, []byte("PrevLogEntry\x00")))
	})
}

// dropCalls makes all RPCs fail. It does not work with TLS.
func (f *firewall) dropCalls() {
	f.drop(func(_ link, p []byte) bool { return bytes.Contains(p, []byte(" HTTP/1.1\r\n")) })
}

func (f *firewall) drop(drops func(l link, written []byte) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drops = drops
}

func (f *firewall) heal() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.blocked)
	f.drops = nil
}

// filteredConn implements dropAppends. It recognizes a request by a field name in its MessagePack encoding.
type filteredConn struct {
	host.TCPConn
	firewall *firewall
	link     link
}

func (c filteredConn) Write(p []byte) (int, error) {
	c.firewall.mu.Lock()
	drops := c.firewall.drops
	c.firewall.mu.Unlock()
	if drops != nil && drops(c.link, p) {
		return 0, errCut
	}
	return c.TCPConn.Write(p)
}
