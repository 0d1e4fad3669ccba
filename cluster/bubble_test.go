package cluster

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/simnet"
)

const (
	clusterPortNumber = 4162
	gossipPortNumber  = 4163
	// drainTime lets the goroutines finish that outlive a replica, such as memberlist's probes.
	drainTime = time.Minute
)

// world is the simulated network of one test.
type world struct {
	*simnet.Network
	// machines is keyed by IP address.
	machines map[string]*simnet.Machine
}

// worlds maps each test that runs in inBubble to its *world.
var worlds sync.Map

// inBubble runs a test in a synctest bubble, with a simulated network for its replicas.
//
// The tests of this package do not run in parallel. They never wait in real time, and some of them measure the heap.
func inBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		worlds.Store(t, &world{Network: simnet.New(1), machines: make(map[string]*simnet.Machine)})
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
		return host.Host{}, "127.0.0.1"
	}
	w := worldOf(t)
	n := len(w.machines) + 1
	ip = fmt.Sprintf("10.1.%d.%d", n/250, n%250+1)
	w.machines[ip] = w.Add(fmt.Sprint("host", n), ip)
	return w.machines[ip].Host(), ip
}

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
