package cluster_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

// sharesKeys waits until all replicas have the same keys and no rotation is in progress.
func (w *world) sharesKeys() keys.Keys {
	w.T.Helper()
	var shared keys.Keys
	eventually.True(w.T, 2*eventually.Soon, "all share the newest keys", func() error {
		shared = w.leader().Keys().Get(w.leader().Data().Cluster())
		if _, more := shared.Next(); more || shared.Cluster == "" {
			return errors.New("they are being distributed")
		}
		for _, r := range w.running() {
			if !r.Keys().Get(shared.Cluster).Equal(shared) {
				return fmt.Errorf("%s lacks them", r.Name())
			}
		}
		return nil
	})
	return shared
}

// A program that knows all IDs but has no keys can neither vote, nor change anything, nor fetch the keys.
func TestPeerWithoutKeysIsRejected(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		w.sharesKeys()
		victim, member := w.follower(), w.leader()
		term := victim.Raft().CurrentTerm()
		for _, as := range []port.Peer{member.Local().Self(), {ID: "stranger", Cluster: member.Data().Cluster()},
			{ID: "stranger"}} {
			p := cluster.OpenPort(t, cluster.FixedPeer(as), new(keys.Store), peers.NewTable())
			for _, kind := range []byte{port.KindRaft, port.KindJournal, port.KindCall} {
				conn, err := p.DialAddress(t.Context(), kind, victim.ID(), victim.Port().Addr().String())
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
		caller := cluster.OpenPort(t, cluster.FixedPeer{ID: "stranger"}, new(keys.Store), table)
		table.AddAddress(victim.ID(), victim.Port().Addr().String())
		client := rpc.NewClient(caller, table)
		if s, err := client.Stats(t.Context(), victim.ID()); err != nil {
			t.Errorf("a new replica cannot ask how the cluster is: %v", err)
		} else if !reflect.ValueOf(s.Report).IsZero() {
			t.Errorf("a stranger gets the report %+v", s.Report)
		}
		if _, err := client.Post(t.Context(), victim.ID(), "/orders", []byte(`{"verb":"remove"}`)); err == nil {
			t.Error("a stranger may remove replicas")
		}
		if _, err := client.Get(t.Context(), victim.ID(), rpc.KeysPath); err == nil {
			t.Error("a stranger gets the keys")
		}
		for path := range strings.FieldsSeq("/reach /ended /access /probe /grants /channels /term /read-index") {
			_, get := client.Get(t.Context(), victim.ID(), path)
			_, post := client.Post(t.Context(), victim.ID(), path, nil)
			if strings.Count(fmt.Sprint(get, post), "403 Forbidden") != 2 {
				t.Errorf("%s for a stranger: %v, %v", path, get, post)
			}
		}
		client.Close()
		if now := victim.Raft().CurrentTerm(); now != term {
			t.Errorf("the term is %d, was %d", now, term)
		}
		beat := &raft.AppendEntriesRequest{RPCHeader: plainraft.HeaderOf(member.ID()), Term: term}
		// The same request succeeds with the keys.
		if err := cluster.AppendAs(t, victim, member.Local().Self(), victim.ID(), beat); err != nil {
			t.Errorf("with the keys: %v", err)
		}
	})
}

// A replica that was about to join, and returns after the cluster has rotated its keys, is admitted.
func TestNewReplicaWithOldKeys(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(1)
		old := w.sharesKeys()
		old.Step, old.Members = 1000, keys.Ring{}.With(keys.New())
		raw, err := json.Marshal(old)
		joining := w.AddReplica("r2", "-join=r1")
		dir := joining.DataPath()
		if err := errors.Join(err, os.Mkdir(dir, 0o755),
			os.WriteFile(filepath.Join(dir, storage.KeysFile), raw, 0o600)); err != nil {
			t.Fatal(err)
		}
		w.awaitVoter(w.start(joining).ID())
		w.sharesKeys()
	})
}
