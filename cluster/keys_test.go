package cluster

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// sharesKeys waits until all replicas have the same keys and no rotation is in progress.
func (c *testCluster) sharesKeys() keys.Keys {
	c.t.Helper()
	var shared keys.Keys
	eventually.True(c.t, 2*eventually.Soon, "all share the newest keys", func() error {
		shared = c.leader().keys.Get(c.leader().data.Cluster())
		if _, more := shared.Next(); more || shared.Cluster == "" {
			return errors.New("they are being distributed")
		}
		for _, r := range c.replicas {
			if r != nil && !r.keys.Get(shared.Cluster).Equal(shared) {
				return fmt.Errorf("%s lacks them", r.Name())
			}
		}
		return nil
	})
	return shared
}

// encryptsGossip waits until all replicas have the same gossip key.
func (c *testCluster) encryptsGossip() (shared keys.Keys) {
	c.t.Helper()
	eventually.True(c.t, eventually.Soon, "gossip has a key", func() error {
		if shared = c.sharesKeys(); len(shared.Gossip.Keys) != 1 {
			return errors.New("it has none")
		}
		return nil
	})
	return shared
}

// A program that knows all IDs but has no keys can neither vote, nor change anything, nor fetch the keys.
func TestPeerWithoutKeysIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.sharesKeys()
		victim, member := c.follower(), c.leader()
		term := victim.raft.CurrentTerm()
		for _, as := range []port.Peer{member.self.Self(), {ID: "stranger", Cluster: member.data.Cluster()},
			{ID: "stranger"}} {
			p := openPort(t, fixedPeer(as), new(keys.Store), peers.NewTable())
			for _, kind := range []byte{port.KindRaft, port.KindJournal, port.KindCall} {
				conn, err := p.DialAddress(t.Context(), kind, victim.ID(), victim.port.Addr().String())
				if err != nil {
					continue
				}
				_ = conn.Close()
				if kind != port.KindCall || as.Cluster != "" {
					t.Errorf("%+v opens a connection of kind %c", as, kind)
				}
			}
		}
		table := peers.NewTable()
		caller := openPort(t, fixedPeer{ID: "stranger"}, new(keys.Store), table)
		table.AddAddress(victim.ID(), victim.port.Addr().String())
		client := rpc.NewClient(caller, table)
		if _, err := client.Stats(t.Context(), victim.ID()); err != nil {
			t.Errorf("a new replica cannot ask how the cluster is: %v", err)
		}
		if _, err := client.Post(t.Context(), victim.ID(), "/orders", []byte(`{"verb":"remove"}`)); err == nil {
			t.Error("a stranger may remove replicas")
		}
		if _, err := client.Get(t.Context(), victim.ID(), rpc.KeysPath); err == nil {
			t.Error("a stranger gets the keys")
		}
		client.Close()
		if now := victim.raft.CurrentTerm(); now != term {
			t.Errorf("the term is %d, was %d", now, term)
		}
		beat := &raft.AppendEntriesRequest{RPCHeader: plainraft.HeaderOf(member.ID()), Term: term}
		// The same request succeeds with the keys.
		if err := appendAs(t, victim, member.self.Self(), victim.ID(), beat); err != nil {
			t.Errorf("with the keys: %v", err)
		}
	})
}

// A rotation waits for a replica that is down, does not lock it out, and survives a change of leader.
func TestKeyRotation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		before := c.sharesKeys()
		down := c.follower()
		at := c.index(down)
		c.stop(at)
		c.replicas[at] = nil
		k, err := c.follower().Keyring(t.Context(), "rotate", "")
		if err != nil || !k.Replacing || k.Replicas != 3 {
			t.Fatalf("%+v, error %v", k, err)
		}
		eventually.True(t, eventually.Soon, "the others have it, and it waits for one", func() error {
			k, err := c.leader().Keyring(t.Context(), "", "")
			if err == nil &&
				(len(k.Waiting) != 1 || k.Waiting[0].Name != down.Name() || len(k.Keys) != 2 ||
					k.Keys[1].Installed != 2) {
				err = fmt.Errorf("%+v", k)
			}
			return err
		})
		if _, err := c.leader().Keyring(t.Context(), "install", ""); err == nil {
			t.Error("a key is added meanwhile")
		}
		eventually.True(t, eventually.Soon, "another one leads", func() error {
			_, err := c.leader().Transfer(t.Context(), "")
			return err
		})
		c.start(at)
		c.ready()
		after := c.sharesKeys()
		if after.Members.Find(before.Members.Keys[0].Fingerprint()) >= 0 || len(after.Members.Keys) != 1 {
			t.Errorf("keys %v, were %v", after.Members, before.Members)
		}
		c.checkSameState()
		_, err = c.leader().Keyring(t.Context(), "install", "")
		refused(t, err, api.ErrRefused, "TLS") // A gossip key must not be sent in plaintext.
	})
}

// With TLS, the cluster creates a gossip key. A new replica fetches it before it can gossip, and so does a member that
// has lost its keys.
func TestGossipIsEncryptedWithTLS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := certstest.New(t, "ours")
		c := newTestCluster(t, 3, func(_ int, cfg *Config) { cfg.TLS = ca.Peers(t, true) })
		first := c.encryptsGossip()
		if _, err := c.leader().Keyring(t.Context(), "rotate", ""); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "the keys are others", func() error {
			if now := c.sharesKeys(); now.Rotating() || now.Gossip.Used() == first.Gossip.Used() {
				return fmt.Errorf("they are %v", now)
			}
			return nil
		})
		c.replicas = append(c.replicas, nil)
		newcomer := c.start(3)
		c.awaitRole(newcomer.ID(), "voter")
		if got := newcomer.keys.Gossip().Used(); got != c.sharesKeys().Gossip.Used() {
			t.Errorf("the new replica has the key %s", got)
		}
		c.stop(1)
		if err := os.Remove(filepath.Join(c.dir, "1", storage.KeysFile)); err != nil {
			t.Fatal(err)
		}
		c.start(1)
		c.ready()
		c.sharesKeys()
		c.checkSameState()
	})
}

// A replica that has formed its own cluster, or has left one, lacks the gossip key of the cluster that it is told to
// join.
func TestJoinAClusterWithADifferentGossipKey(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := certstest.New(t, "ours")
		c := newTestCluster(t, 1, func(i int, cfg *Config) {
			cfg.TLS = ca.Peers(t, true)
			if i > 0 {
				cfg.BootstrapExpect, cfg.Gossip.Join = 1, nil
			}
		})
		c.replicas = append(c.replicas, nil)
		address := c.replicas[0].gossip.Address
		second := c.start(1)
		for _, r := range c.replicas {
			waitReady(t, r)
			eventually.True(t, eventually.Soon, "gossip has a key", func() error {
				if r.keys.Gossip().Used() == "" {
					return errors.New("it has none")
				}
				return nil
			})
		}
		refused(t, joinError(second, "127.0.0.1:1"), api.ErrNoAnswer, "127.0.0.1:1")
		if !second.Admits() {
			t.Error("after a refusal it takes no nsqds any more")
		}
		if err := joinError(second, address); err != nil {
			t.Fatal(err)
		}
		second = c.reopen(1)
		c.awaitRole(second.ID(), "voter")
		waitReady(t, second)
		eventually.True(t, eventually.Soon, "it leaves", func() error {
			return second.Leave(t.Context(), false)
		})
		second = c.reopen(1)
		if err := joinError(second, address); err != nil {
			t.Fatal(err)
		}
		c.awaitRole(second.ID(), "voter")
		waitReady(t, second)
		c.checkSameState()
	})
}

// A blank replica at the address of a missing member is contacted by that member's cluster. It may belong to
// another cluster with the same CA, so it fetches the keys only when it is told to join.
func TestLostKeysWithoutAnAddress(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := certstest.New(t, "ours")
		c := newTestCluster(t, 3, func(_ int, cfg *Config) { cfg.TLS = ca.Peers(t, true) })
		eventually.True(t, eventually.Soon, "gossip has a key", func() error {
			if len(c.sharesKeys().Gossip.Keys) != 1 {
				return errors.New("it has none")
			}
			return nil
		})
		lost := c.replicas[2]

		c.stop(2)
		if err := os.RemoveAll(filepath.Join(c.dir, "2")); err != nil {
			t.Fatal(err)
		}
		alter := c.alter
		c.alter = func(i int, cfg *Config) {
			alter(i, cfg)
			cfg.Host = lost.cfg.Host
			cfg.ClusterAdvertise = lost.cfg.ClusterAdvertise
			cfg.Gossip = lost.cfg.Gossip
			cfg.Gossip.Join = []string{"127.0.0.1:1"}
		}
		blank := c.start(2)
		eventually.True(t, eventually.Soon, "the cluster has contacted it", func() error {
			if blank.peers.Addresses(c.leader().ID()) == nil {
				return errors.New("not yet")
			}
			return nil
		})
		if plainraft.BecomesTrue(2*time.Second, func() bool { return blank.keys.Gossip().Used() != "" }) {
			t.Fatal("it has taken the keys of a cluster that its -join does not name")
		}
		if err := joinError(blank, c.replicas[0].gossip.Address); err != nil {
			t.Fatal(err)
		}
		c.awaitRole(blank.ID(), "voter")
		c.ready()
	})
}

// Without TLS, the gossip key comes from a file. A replica with the wrong key reports both fingerprints, and joins when
// the file is corrected.
func TestGossipKeyFile(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "keys")
		write := func(key keys.Key) {
			if err := os.WriteFile(file, []byte(base64.StdEncoding.EncodeToString(key)+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		right, wrong := keys.New(), keys.New()
		write(right)
		c := newTestCluster(t, 1, func(_ int, cfg *Config) { cfg.GossipKeyFile = file })
		write(wrong)
		c.replicas = append(c.replicas, nil)
		newcomer := c.start(1)
		eventually.True(t, eventually.Soon, "it says what is wrong", func() error {
			if waits := newcomer.WaitingFor(); !strings.Contains(waits, right.Fingerprint()) ||
				!strings.Contains(waits, wrong.Fingerprint()) {
				return errors.New(waits)
			}
			return nil
		})
		write(right)
		if changed, err := newcomer.Reload(); !changed || err != nil {
			t.Fatalf("reloaded: %v, %v", changed, err)
		}
		c.awaitRole(newcomer.ID(), "voter")
		if err := os.WriteFile(file, []byte("secret"), 0o600); err != nil {
			t.Fatal(err)
		}
		if changed, err := newcomer.Reload(); changed || err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("a broken file: %v, %v", changed, err)
		}
	})
}

// A replica that was about to join, and returns after the cluster has rotated its keys, is admitted.
func TestNewReplicaWithOldKeys(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 1, nil)
		old := c.sharesKeys()
		old.Step, old.Members = 1000, keys.Ring{}.With(keys.New())
		raw, err := json.Marshal(old)
		dir := filepath.Join(c.dir, "1")
		if err := errors.Join(err, os.Mkdir(dir, 0o755),
			os.WriteFile(filepath.Join(dir, storage.KeysFile), raw, 0o600)); err != nil {
			t.Fatal(err)
		}
		c.replicas = append(c.replicas, nil)
		c.awaitRole(c.start(1).ID(), "voter")
		c.sharesKeys()
	})
}

// A failure to store the keys is retried, and is logged only once.
func TestStoringKeysIsRetried(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		said := new(output.Text)
		cfg := testConfig(t)
		cfg.Logger = said.Logger()
		obstacle := filepath.Join(cfg.DataPath, storage.KeysFile+".tmp")
		if err := os.Mkdir(obstacle, 0o755); err != nil {
			t.Fatal(err)
		}
		r := open(t, cfg)
		said.AwaitLine(t, "cannot store the cluster's keys")
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "it has keys", func() error {
			if r.keys.Get(r.data.Cluster()).Cluster == "" {
				return errors.New("none")
			}
			return nil
		})
		if n := strings.Count(said.String(), "cannot store the cluster's keys"); n != 1 {
			t.Errorf("%d lines", n)
		}
	})
}

// A replica that was removed while it was down, and has missed a key rotation, reports that its
// keys are outdated. Otherwise the operator might assume that the other replicas are dead.
func TestRemovedReplicaWithOldKeys(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 4, keepDeadVoters)
		c.sharesKeys()
		gone := c.follower()
		at := c.index(gone)
		c.stop(at)
		c.replicas[at] = nil
		eventually.True(t, eventually.Soon, "it is removed", func() error {
			_, err := c.leader().Remove(t.Context(), gone.Name(), gone.ID(), false)
			return err
		})
		if _, err := c.leader().Keyring(t.Context(), "rotate", ""); err != nil {
			t.Fatal(err)
		}
		c.sharesKeys()
		back := c.start(at)
		eventually.True(t, eventually.Soon, "it says what to do", func() error {
			if waits := back.WaitingFor(); !strings.Contains(waits, "use different keys") {
				return errors.New(waits)
			}
			return nil
		})
	})
}

// A broken key file does not keep a new certificate from being used.
func TestReloadWithABrokenKeyFile(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca, keyFile := certstest.New(t, "ours"), filepath.Join(t.TempDir(), "keys")
		files := ca.Replica(t)
		if err := os.WriteFile(keyFile, []byte(base64.StdEncoding.EncodeToString(keys.New())), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg := testConfig(t)
		cfg.TLS, cfg.GossipKeyFile = peersOf(t, files), keyFile
		r := openReady(t, cfg)
		certstest.Write(t, files, ca.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), ca.Cert)
		if err := os.WriteFile(keyFile, []byte("broken"), 0o600); err != nil {
			t.Fatal(err)
		}
		if changed, err := r.Reload(); !changed || err == nil {
			t.Errorf("changed %v, error %v; want a new certificate, and an error about the keys", changed, err)
		}
		mustClose(t, r)
	})
}
