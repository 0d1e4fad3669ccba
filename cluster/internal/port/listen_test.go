package port

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// Idle connections must not lock replicas out, so the oldest is evicted. That includes connections that
// have not begun their TLS handshake.
func TestPendingHandshakesAreBounded(t *testing.T) {
	for name, secure := range map[string]bool{"plaintext": false, "TLS": true} {
		simulateCase(t, name, func(t *testing.T, n *testNetwork) {
			r := replica{id: "a", cluster: "c"}
			if secure {
				r.tls = certstest.New(t, "ours").Peers(t, true)
			}
			p := n.start(r)
			client, _ := n.newHost()
			var conns []net.Conn
			for range maxPending + 1 {
				conns = append(conns, connect(t, client, p.address))
			}
			for i, c := range conns[:3] {
				if closed := isClosedByPeer(c); closed != (i == 0) {
					t.Errorf("connection %d: closed is %v", i, closed)
				}
			}
		})
	}
}

func TestConnectionsPerReplicaAreBounded(t *testing.T) {
	for kind, limit := range map[byte]int{KindJournal: maxJournals, KindCall: maxCalls} {
		simulateCase(t, string(kind), func(t *testing.T, n *testNetwork) {
			to, from := n.start(replica{id: "a", cluster: "c"}), n.start(replica{id: "b", cluster: "c"})
			var conns []net.Conn
			for range limit + 1 {
				conns = append(conns, from.mustDial(t, kind, to))
			}
			for i, c := range conns {
				if closed := isClosedByPeer(c); closed != (i == 0) {
					t.Errorf("connection %d: closed is %v", i, closed)
				}
			}
		})
	}
}

// Health checks open a connection and close it without sending anything.
func TestSilentConnectionsAreNotLogged(t *testing.T) {
	for sent, want := range map[string]int{"": 0, "R": 1} {
		simulate(t, func(t *testing.T, n *testNetwork) {
			p := n.start(replica{id: "a", cluster: "c"})
			client, _ := n.newHost()
			c := connect(t, client, p.address)
			_, _ = io.WriteString(c, sent)
			_ = c.Close()
			time.Sleep(time.Second)
			if got := strings.Count(p.output.String(), "rejected a connection"); got != want {
				t.Errorf("after %q: got %d lines, want %d: %s", sent, got, want, &p.output)
			}
		})
	}
}

func TestRejectedReplicaIsLoggedOnce(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		to, from := n.start(replica{id: "a", cluster: "c"}), n.start(replica{id: "b", cluster: "d"})
		for range 20 {
			if _, err := from.dial(KindRaft, to); err == nil {
				t.Fatal("a replica of another cluster was accepted")
			}
		}
		synctest.Wait()
		if got := strings.Count(to.output.String(), "rejected a connection"); got != 1 {
			t.Errorf("got %d lines, want 1: %s", got, &to.output)
		}
	})
}

func TestForeignClientIsIdentifiedAndLoggedOnce(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		p := n.start(replica{id: "a", cluster: "c"})
		client, _ := n.newHost()
		for i := range 50 {
			c := connect(t, client, p.address)
			if i%2 == 0 {
				_, _ = io.WriteString(c, "GET / HTTP/1.1\r\n\r\n")
				_, _ = io.ReadAll(c)
			} else {
				// The error for a reset contains the client's port, and so differs every time.
				_, _ = io.WriteString(c, "R")
				_ = c.(host.TCPConn).SetLinger(0)
			}
			_ = c.Close()
		}
		time.Sleep(time.Second)
		p.output.AwaitLine(t, "rejected a connection", "an HTTP request")
		if got := strings.Count(p.output.String(), "cluster port: rejected"); got != 1 {
			t.Errorf("got %d lines, want 1: %s", got, &p.output)
		}
	})
}

// nameless is a replica that waits for its disk.
type nameless struct{ Local }

func (nameless) Hello() peers.Hello { return peers.Hello{} }

// A replica that waits for its disk can call the others, but they must go on treating it as down.
func TestDialerWithoutANameIsNoSignOfLife(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		to := n.start(replica{id: "a", cluster: "c"})
		to.Peers.Failed("b", time.Now(), peers.Failure{Err: net.ErrClosed})
		from := n.start(replica{id: "b", cluster: "c", configure: func(cfg *Config) {
			cfg.Listener, cfg.Local = nil, nameless{cfg.Local}
		}})
		if err := echoes(from.mustDial(t, KindCall, to)); err != nil {
			t.Fatal(err)
		}
		if !to.Peers.Get("b").IsFailing() {
			t.Error("the dialer counts as responding")
		}
	})
}
