package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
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
