package cluster

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/trees"
)

// A copy of the data path that was made after the most recent start is rejected too, although only
// its log shows that it is outdated.
func TestOlderCopyFromTheSameStartIsRejected(t *testing.T) {
	for _, role := range []string{"follower", "leader"} {
		runInBubble(t, role, func(t *testing.T) {
			c := newTestCluster(t, 3, nil)
			i := 2
			for n, r := range c.replicas {
				if r.leadership.Term().Own == (role == "leader") {
					i = n
				}
			}
			c.checkSameState()
			old := c.copyPath(i)
			change(t, c.leader(), fsm.CreateTopic("acknowledged"))
			c.checkSameState()
			others := 0
			for _, r := range c.running() {
				if known := r.peers.Get(c.replicas[i].ID()); known.Acked > 0 {
					others++
				}
			}
			if others == 0 {
				t.Fatal("no other replica knows what it has acknowledged")
			}
			c.stop(i)
			c.replaceData(i, old)
			c.checkRefused(i, "ends at entry", "has acknowledged entry")
			if _, ok := c.leader().registry.State().Lookup("acknowledged"); !ok {
				t.Error("an acknowledged change is lost")
			}
		})
	}
}

// A peer that was down when a change was acknowledged still rejects an outdated copy of a data
// path, because it has seen a later start of that replica. The peer neither votes for the copy nor
// accepts its vote.
func TestPeerThatSawALaterStartRejectsTheCopy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		c.stop(1)
		old := c.copyPath(1)
		back := c.start(1)
		c.ready()
		c.awaitKnownStart(back, c.replicas[0], c.replicas[2])
		c.stop(2)
		change(t, c.leader(), fsm.CreateTopic("acknowledged"))
		c.checkSameState()
		c.stop(0)
		c.stop(1)
		c.replaceData(1, old)
		r2 := c.start(2)
		c.checkRefused(1, "does not descend from") // Its start has the same number, but another nonce.
		if r2.leadership.Term().Own {
			t.Error("the copy has voted")
		}
	})
}

// A replica started from a copy of a running replica's data path shuts down, and the original keeps
// running.
func TestCopyOfARunningReplicaShutsDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		live := c.replicas[1]
		c.awaitKnownStart(live, c.replicas[0], c.replicas[2])
		c.checkEndsRefused(1, c.copyPath(1), "is already running", "never copy a data path")
		c.alter = func(_ int, cfg *Config) { cfg.ClusterAdvertise = live.port.Addr().String() }
		c.checkEndsRefused(1, c.copyPath(1), "is already running") // The copy advertises the original's address.
		change(t, live, fsm.CreateTopic("afterwards"))
		c.checkSameState()
		select {
		case err := <-live.Failed():
			t.Errorf("the live one ended: %v", err)
		default:
		}
		if known := c.replicas[0].peers.Get(live.ID()); known.Start != live.self.start.starts.NewestStart() {
			t.Error("the copy is taken for the live one")
		}
	})
}

// A replica is accepted after a restart at a new address, after a crash during a start, and after losing its peer
// table.
func TestOrdinaryRestartsAreAccepted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		for round := range 4 {
			for i := range c.replicas {
				change(t, c.leader(), fsm.CreateTopic("t"+string(rune('a'+round))+string(rune('a'+i))))
				c.stop(i)
				if round == 1 { // Simulate a crash right after the start was counted.
					d, err := storage.OpenDataPath(c.dataPath(i), "r", false)
					if err != nil {
						t.Fatal(err)
					}
					if _, err := d.CountStart(); err != nil {
						t.Fatal(err)
					}
					d.Close()
				}
				if round == 2 { // Simulate the loss of the peer table.
					if err := os.Remove(filepath.Join(c.dataPath(i), storage.PeersFile)); err != nil {
						t.Fatal(err)
					}
				}
				c.start(i)
				c.ready()
			}
		}
		c.checkSameState()
		if text := c.log.String(); strings.Contains(text, "rejected a replica's data path") {
			t.Error("an honest restart was refused")
		}
	})
}

// replaceData replaces the data path of the i-th replica by a copy. The replica must be stopped.
func (c *testCluster) replaceData(i int, copied string) {
	c.t.Helper()
	dir := c.dataPath(i)
	if err := os.RemoveAll(dir); err != nil {
		c.t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS(copied)); err != nil {
		c.t.Fatal(err)
	}
}

// copyPath copies the data path of the i-th replica.
func (c *testCluster) copyPath(i int) string {
	return trees.Copy(c.t, c.dataPath(i))
}

// checkRefused opens the i-th replica, and checks that it shuts down with a one-line error that contains all parts.
func (c *testCluster) checkRefused(i int, parts ...string) {
	c.t.Helper()
	c.checkEndsRefused(i, c.dataPath(i), parts...)
}

func (c *testCluster) checkEndsRefused(i int, dir string, parts ...string) {
	c.t.Helper()
	r, err := c.tryOpen(i, dir)
	if err == nil {
		defer func() { _ = r.Close() }()
		select {
		case err = <-r.Failed():
		case <-time.After(eventually.Soon):
			c.t.Fatal("the copy goes on")
		}
	}
	for _, part := range append(parts, "refused by its cluster", "data path") {
		if !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "\n") {
			c.t.Errorf("it does not say %q on one line: %v", part, err)
		}
	}
}

// tryOpen opens the i-th replica as start does, on any data path.
func (c *testCluster) tryOpen(i int, dir string) (*Replica, error) {
	cfg := c.config(i, dir)
	if c.alter != nil {
		c.alter(i, &cfg)
	}
	return openListening(c.t, cfg)
}

// awaitKnownStart waits until the other replicas know the present start of a replica.
func (c *testCluster) awaitKnownStart(of *Replica, by ...*Replica) {
	c.t.Helper()
	for _, r := range by {
		eventually.True(c.t, eventually.Soon, "the start is known", func() error {
			if known := r.peers.Get(of.ID()); known.Start != of.self.start.starts.NewestStart() {
				return errors.New("it is not")
			}
			return nil
		})
	}
}

// When a replica accepts a newer start of another one, it closes the connections of the earlier start.
func TestNewStartClosesConnectionsOfTheOldOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		as := func(l storage.Starts) (*port.Port, net.Conn) {
			p := impersonate(t, r, peerWithStarts{fixedPeer{"other", r.data.Cluster()}, l})
			c, err := p.DialAddress(t.Context(), port.KindJournal, r.ID(), r.port.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			return p, c
		}
		first := storage.Starts{}.Next()
		_, former := as(first)
		as(first.Next())
		if err := former.SetReadDeadline(time.Now().Add(eventually.Soon)); err != nil {
			t.Fatal(err)
		}
		if _, err := former.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the former start's connection stays: %v", err)
		}
		p := impersonate(t, r, peerWithStarts{fixedPeer{"other", r.data.Cluster()}, first})
		if c, err := p.DialAddress(t.Context(), port.KindCall, r.ID(), r.port.Addr().String()); err == nil {
			_ = c.Close()
			t.Error("the former start is taken again")
		}
	})
}

// A peer's start is written to disk before it is accepted, so that a crash cannot make this replica
// forget it.
func TestPeerStartIsPersistedBeforeItIsAccepted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		for l := (storage.Starts{}).Next(); l.Count < 30; l = l.Next() {
			p := impersonate(t, r, peerWithStarts{fixedPeer{"other", r.data.Cluster()}, l})
			c, err := p.DialAddress(t.Context(), port.KindCall, r.ID(), r.port.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			kept, err := peers.LoadTable(r.data, r.data.Cluster(), peers.TableConfig{})
			_ = c.Close()
			p.Close()
			if err != nil || kept.Get("other").Start != l.NewestStart() {
				t.Fatalf("start %d was accepted, on disk is %+v, error %v", l.Count, kept.Get("other").Start, err)
			}
		}
	})
}

// peerWithStarts is a replica with the given starts.
type peerWithStarts struct {
	fixedPeer
	starts storage.Starts
}

func (l peerWithStarts) Hello() peers.Hello {
	return peers.Hello{Replica: peers.Replica{Name: "other"}, Starts: l.starts}
}

// Raft may acknowledge entries before Open has returned. The handshake must report them, or peers would mistake the
// replica for an older copy of its data.
func TestHelloReportsTheLastIndexDuringAStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		change(t, r, fsm.CreateTopic("topic"))
		starting := &identity{
			members:  gossip.NewMembers(),
			cfg:      r.cfg,
			data:     r.data,
			log:      r.stores.Log,
			registry: r.registry,
			journal:  r.journal,
			keys:     r.keys,
		}
		if got, want := starting.Hello().Last, r.raft.LastIndex(); got != want || want == 0 {
			t.Errorf("it says that its log ends at %d, want %d", got, want)
		}
	})
}

func gossipedAs(id string, incarnation uint64, port int) gossip.Member {
	return gossip.Member{Meta: gossip.Meta{
		ID:          id,
		Name:        "n-" + id,
		Incarnation: incarnation,
		ClusterHost: "10.0.0.1",
		ClusterPort: port,
	},
		Gossip: "10.0.0.1:4163"}
}

// The peer table is saved periodically, and when the replica closes.
func TestAcknowledgedIndexesArePersisted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		cluster := r.data.Cluster()
		kept := func() uint64 {
			b, err := peers.LoadTable(r.data, cluster, peers.TableConfig{})
			if err != nil {
				t.Error(err)
			}
			return b.Get("a").Acked
		}
		r.peers.SetAcked("a", 12)
		eventually.True(t, eventually.Soon, "it is written", func() error {
			if got := kept(); got != 12 {
				return fmt.Errorf("%d is", got)
			}
			return nil
		})
		r.peers.SetAcked("a", 13)
		mustClose(t, r)
		if got := kept(); got != 13 {
			t.Errorf("%d was written at the end", got)
		}
	})
}
