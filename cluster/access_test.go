package cluster

import (
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// door is a listener that can refuse new connections, while those that are open stay.
type door struct {
	net.Listener
	closed atomic.Bool
}

// Accept implements net.Listener.
func (d *door) Accept() (net.Conn, error) {
	for {
		c, err := d.Listener.Accept()
		if err != nil || !d.closed.Load() {
			return c, err
		}
		_ = c.Close()
	}
}

// closeLeader starts a cluster whose leader then refuses new connections, until open is called.
func closeLeader(t *testing.T, n int) (c *testCluster, leader *Replica, open func()) {
	t.Helper()
	all := make([]*door, n)
	c = newTestCluster(t, n, func(i int, cfg *Config) {
		all[i] = &door{Listener: listenForReplicas(t, *cfg)}
		cfg.Listener = all[i]
	})
	c.commit(0)
	leader = c.leader()
	at := &all[c.index(leader)].closed
	at.Store(true)
	return c, leader, func() { at.Store(false) }
}

// A leader that accepts no new connections is replaced, although it still reaches all others over the open ones.
func TestClosedLeaderIsReplaced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, closed, open := closeLeader(t, 3)
		eventually.True(t, eventually.Soon, "another replica leads", func() error {
			for _, r := range c.replicas {
				if id := r.leadership.Term().Leader; r != closed && (id == "" || id == closed.ID()) {
					return errors.New("the closed one leads, or none")
				}
			}
			return nil
		})
		for _, r := range c.replicas {
			if r != closed {
				change(t, r, topicChange(10))
			}
		}
		open()
		c.commit(2)
	})
}

// A replica whose changes cannot reach the leader is not ready.
func TestReplicaWithoutAWayToTheLeaderIsNotReady(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, _ := closeLeader(t, 2) // no majority without the leader, so that it stays
		other := c.replicas[0]
		if other == leader {
			other = c.replicas[1]
		}
		eventually.True(t, eventually.Soon, "the leader is known to be closed", func() error {
			_, err := other.access.Closed()
			if err == nil {
				return errors.New("it is not")
			}
			return nil
		})
		if ok, reason := other.Ready(); !ok {
			t.Errorf("it %s, although its own connection is open", reason)
		}
		other.router.forwarder.Close()
		<-other.router.forwarder.Done()
		if ok, reason := other.Ready(); ok || !strings.Contains(reason, "cannot connect to the leader: ") {
			t.Errorf("ready %v: %q", ok, reason)
		}
	})
}
