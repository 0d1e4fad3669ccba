package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
)

// joining makes a replica join a cluster, and form none.
func joining(cfg *Config) { cfg.BootstrapExpect = 0 }

func (c *testCluster) role(id string) string { return string(c.leader().directory.Role(id)) }

func (c *testCluster) awaitRole(id, role string) {
	c.t.Helper()
	eventually.True(c.t, 2*eventually.Soon, "role "+role, func() error {
		if got := c.role(id); got != role {
			return fmt.Errorf("is %s", got)
		}
		return nil
	})
}

func TestForeignReplicaIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 1, nil)
		var log output.Text
		cfg := testConfig(t)
		mustClose(t, openReady(t, cfg))
		cfg.Logger = log.Logger()
		cfg.Gossip.Join = []string{c.replicas[0].gossip.Address}
		foreign := openReady(t, cfg)
		log.AwaitLine(t, "refused a replica", c.replicas[0].ID(), "belongs to another cluster")
		if _, in := c.replicas[0].servers.All()[foreign.ID()]; in || c.replicas[0].membership.SeesOtherCluster() {
			t.Error("taken in")
		}
	})
}

func TestNameOfALivingReplicaIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var log output.Text
		c := newTestCluster(t, 1, func(_ int, cfg *Config) { cfg.Logger = log.Logger() })
		c.replicas = append(c.replicas, nil)
		c.alter = func(_ int, cfg *Config) {
			joining(cfg)
			cfg.Name = "r0"
		}
		second := c.start(1)
		log.AwaitLine(t, "refused a replica", second.ID(), "is taken: replica")
		eventually.True(t, eventually.Soon, "the refused replica says why", func() error {
			if s := second.Status(t.Context()); s.Ready || !strings.Contains(s.Reason, "refused") ||
				!strings.Contains(s.WaitingFor, "r0, the leader") ||
				!strings.Contains(s.WaitingFor, "start the new one with another -name") {
				return fmt.Errorf("ready %v (%s), waits for %q", s.Ready, s.Reason, s.WaitingFor)
			}
			return nil
		})
		c.log.AwaitLine(t, "waiting to join a cluster", "rejects this replica")
		time.Sleep(4 * duties.AdmissionPeriod)
		if n := strings.Count(log.String(), "refused a replica"); n != 1 {
			t.Errorf("the leader has logged the refusal %d times within a minute", n)
		}

		// What the refusal advises works, with the data path as it is.
		c.stop(1)
		c.alter = func(_ int, cfg *Config) {
			joining(cfg)
			cfg.Name, cfg.NameGiven = "r1", true
		}
		renamed := c.start(1)
		waitReady(t, renamed)
		c.awaitRole(renamed.ID(), "voter")
		if renamed.Name() != "r1" || renamed.ID() != second.ID() {
			t.Errorf("it is %s, id %s", renamed.Name(), renamed.ID())
		}
	})
}

// The cluster port accepts only connections to its own id and of its own cluster.
func TestPortRefusesStrangers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, nil)
		a, b := c.replicas[0], c.replicas[1]
		address := a.peers.Addresses(b.ID())[0]
		me := a.self.Self()
		for name, as := range map[string]struct {
			kind   byte
			target string
			from   port.Peer
			want   string
		}{
			"another target":  {port.KindRaft, me.ID, me, "meant for replica"},
			"another cluster": {port.KindRaft, b.ID(), port.Peer{ID: me.ID, Cluster: "other"}, "of cluster"},
			"unknown kind":    {'X', b.ID(), me, "unknown kind"},
		} {
			stranger := openPort(t, fixedPeer(as.from), new(keys.Store), peers.NewTable())
			conn, err := stranger.DialAddress(t.Context(), as.kind, as.target, address)
			if err == nil {
				_ = conn.Close()
			}
			if err == nil || !strings.Contains(err.Error(), as.want) {
				t.Errorf("%s: error %v, want %q", name, err, as.want)
			}
		}
	})
}

type fixedPeer port.Peer

func (i fixedPeer) Self() port.Peer    { return port.Peer(i) }
func (i fixedPeer) Hello() peers.Hello { return peers.Hello{} }
func (i fixedPeer) DataRefused(string) {}

// hashicorp/raft issue 612: replication goes on to a follower that has refused an AppendEntries once.
func TestFollowerThatFailsOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader, bad := c.leader(), c.disks[c.choose("follower")]
		s := session(t, leader, 1)
		for round := range 5 {
			bad.fail(errors.New("failing once"))
			for n := range 50 {
				register(t, s, fmt.Sprintf("topic-%d-%d", round, n), "")
			}
			awaitApplied(t, leader)
			bad.repair()
		}
		c.checkSameState()
	})
}

// A replica that the leader has declared lost by mistake opens its sessions again.
func TestFalselyLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		r := c.follower()
		one := session(t, r, 1)
		register(t, one, "topic", "channel")
		leader := c.leader()
		elsewhere := session(t, leader, 1) // the same nsqd, with a session that needs no orphans
		register(t, elsewhere, "topic", "channel")
		elsewhere.Ping()
		c.checkSameState()
		known, _ := leader.registry.State().Replica(r.ID())
		before := one.Number()
		leader.leader.ProposeCommands(fsm.LoseReplica(r.ID(), known.Incarnation))
		eventually.True(t, eventually.Soon, "opened again", func() error {
			if one.Number() == before {
				return errors.New("it has its old number")
			}
			return nil
		})
		c.checkSameState()
		endSession(elsewhere)
		c.checkSameState()
		state := leader.registry.State()
		if !lists(state, "topic", 1) || state.Counts().Sessions != 1 || state.Counts().Orphans != 0 {
			t.Errorf("%s, %+v", listings(state), state.Counts())
		}
	})
}

// A replica whose registry differs from the leader's is not ready, and reports the reason.
func TestDivergence(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 1, nil)
		r := c.leader()
		register(t, session(t, r, 1), "topic", "")
		awaitApplied(t, r)
		state := r.registry.State()
		r.leader.ProposeCommands(fsm.Checkpoint(state.Index(), state.Fingerprint()))
		if ok, reason := r.Ready(); !ok {
			t.Fatalf("not ready after a true checkpoint: %s", reason)
		}
		r.leader.ProposeCommands(fsm.Checkpoint(state.Index(), fsm.New().State().Fingerprint()))
		if ok, reason := r.Ready(); ok || !strings.Contains(reason, "differs") {
			t.Errorf("ready %v, reason %q", ok, reason)
		}
		if n := r.Status(t.Context()).Divergences; n != 1 {
			t.Errorf("%d divergences counted", n)
		}
		r.dispatcher.restored() // as after a snapshot of the leader's
		if ok, reason := r.Ready(); !ok {
			t.Errorf("with the leader's registry: %s", reason)
		}
	})
}

// A leader that closes transfers leadership first. So the next leader needs no election timeout, and has all changes
// that were answered OK.
func TestHandOver(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		old := c.leader()
		register(t, session(t, old, 1), "topic", "")
		term := old.raft.CurrentTerm()
		for i, r := range c.replicas {
			if r == old {
				c.stop(i)
			}
		}
		next := c.running()[0]
		if next.leadership.Term().Leader == "" || next.leadership.Term().Leader == old.ID() {
			next = c.running()[1]
		}
		if got := next.raft.CurrentTerm(); got != term+1 {
			t.Errorf("term %d, want %d", got, term+1)
		}
		leader := c.leader()
		if state := leader.raft.State(); state != raft.Leader {
			t.Errorf("state %s", state)
		}
		c.checkSameState()
		if !lists(leader.registry.State(), "topic", 1) {
			t.Error("the registration is missing")
		}
	})
}
