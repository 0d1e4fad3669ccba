package cluster

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/ports"
)

// longLink is a listener behind a link on which each message takes some time in either direction.
type longLink struct {
	net.Listener
	oneWay time.Duration
}

// Accept implements net.Listener.
func (l longLink) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	here, there := net.Pipe()
	connected := time.Now().Add(2 * l.oneWay) // until then the dialer would not know that it is
	go carry(there, c, connected, l.oneWay)
	go carry(c, there, connected, l.oneWay)
	return farConn{here, c.RemoteAddr()}, nil
}

// farConn is a connection over a long link.
type farConn struct {
	net.Conn
	from net.Addr
}

// RemoteAddr implements net.Conn.
func (c farConn) RemoteAddr() net.Addr { return c.from }

// carry brings what arrives at one connection to another, some time later, and then closes that.
func carry(to, from net.Conn, connected time.Time, oneWay time.Duration) {
	type message struct {
		due  time.Time
		data []byte
	}
	underWay := make(chan message, 1000)
	go func() {
		defer close(underWay)
		for {
			data := make([]byte, 4096)
			n, err := from.Read(data)
			underWay <- message{latest(time.Now(), connected).Add(oneWay), data[:n]}
			if err != nil {
				return
			}
		}
	}()
	for m := range underWay {
		await.Sleep(context.Background(), time.Until(m.due))
		_, _ = to.Write(m.data) // if it fails, so does the next read
	}
	_ = to.Close()
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Replicas form a cluster over long links, and each of them knows how long these are.
func TestClusterOverLongLinks(t *testing.T) {
	const oneWay = 150 * time.Millisecond
	c := newTestCluster(t, 3, func(_ int, cfg *Config) {
		cfg.Listener, cfg.RaftTimeout = longLink{ports.Listen(), oneWay}, time.Second
	})
	register(t, session(t, c.replicas[0], 1), "topic", "")
	c.checkSameState()
	for _, r := range c.replicas {
		eventually.True(t, eventually.Soon, "the round trips are known", func() error {
			for id, seen := range r.detector.Survey(t.Context()) {
				if is := r.peers.RoundTrip(id); id != r.ID() && is < 2*oneWay {
					return fmt.Errorf("that to %s (%s) is %s", r.directory.NameOf(id), seen.Health, is)
				}
			}
			return nil
		})
	}
}
