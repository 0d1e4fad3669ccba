package cluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

func TestRaftAndBatchesOfNoClusterAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		blank := testConfig(t)
		joining(&blank)
		for name, r := range map[string]*Replica{
			"of a cluster": openReady(t, testConfig(t)),
			"of none":      open(t, blank),
		} {
			stranger := openPort(t, fixedPeer{ID: "stranger"}, new(keys.Store), peers.NewTable())
			for _, kind := range []byte{port.KindRaft, port.KindJournal} {
				c, err := stranger.DialAddress(t.Context(), kind, r.ID(), r.port.Addr().String())
				if err == nil {
					_ = c.Close()
				}
				if err == nil || !strings.Contains(err.Error(), "belongs to no cluster") {
					t.Errorf("kind %q, by a replica %s: error %v", kind, name, err)
				}
			}
		}
	})
}

// The replica that forms a cluster may hold an election before its identity says that it is a
// member. Those that vote for it know the cluster already.
func TestElectionWhileForming(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		// The founder's first write after its first entry is the one that records its membership.
		var founder atomic.Pointer[string]
		released := make(chan struct{})
		c := newUnformedCluster(t, 3, func(_ int, cfg *Config) {
			name := cfg.Name
			noteFounder := onFirstEntry(func() { founder.CompareAndSwap(nil, &name) })
			cfg.Host.SyncHook = func(path string) error {
				if strings.HasPrefix(filepath.Base(path), storage.IdentityFile) && founder.Load() == &name {
					<-released
				}
				return noteFounder(path)
			}
		})
		first := slices.MinFunc(c.replicas, func(a, b *Replica) int { return strings.Compare(a.ID(), b.ID()) })
		if !plainraft.BecomesTrue(time.Minute, func() bool { return founder.Load() != nil }) {
			t.Error("no replica has written a first entry")
		}
		me := first.data.Identity()
		if plainraft.BecomesTrue(4*first.cfg.RaftTimeout, func() bool {
			return first.leadership.Term().Own && !slices.ContainsFunc(c.replicas, func(r *Replica) bool {
				return r != first && r.data.Cluster() == me.Cluster
			})
		}) {
			t.Error("it leads replicas that do not know their cluster")
		}
		if phase := first.data.Identity().Phase; phase != storage.Forming {
			t.Errorf("the founder was not held up, and is in phase %v", phase)
		}
		close(released)
		c.ready()
	})
}

// A replica may crash after it has chosen the id of a cluster, and before the first entry. The next start forms that
// cluster.
func TestCrashWhileForming(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := crashed(t, func(string) {})
		id := identityOf(t, dir)
		id.Cluster, id.Phase = storage.RandomID(), storage.Forming
		writeIdentity(t, dir, id)
		r := openReady(t, configAt(t, dir))
		if got := r.data.Cluster(); got != id.Cluster {
			t.Errorf("cluster %s, want %s", got, id.Cluster)
		}
		if identityOf(t, dir).Phase == storage.Forming {
			t.Error("still forming")
		}
	})
}

// With -join a replica forms no cluster before another one has answered, even if it expects only itself.
func TestJoinComesFirst(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		one := openReady(t, testConfig(t))
		cfg := testConfig(t)
		cfg.Name, cfg.Gossip.Join = "r2", []string{one.gossip.Address}
		two := openReady(t, cfg)
		if a, b := one.data.Cluster(), two.data.Cluster(); a != b {
			t.Errorf("clusters %s and %s", a, b)
		}
	})
}

// Leader commands with long texts are split into several entries, so that each has a valid size.
func TestManyCommandsWithLongTexts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.TombstoneLifetime = 100 * time.Millisecond
		r := openReady(t, cfg)
		info := nsqd(1)
		info.BroadcastAddress = strings.Repeat("a", 3000)
		s, err := r.OpenSession(info, func() {})
		if err != nil {
			t.Fatal(err)
		}
		for n := range journal.MaxBatchChanges {
			register(t, s, fmt.Sprintf("topic-%d", n), "")
		}
		change(t, r, fsm.Tombstone(fsm.AllTopics, info.BroadcastAddress+":4151"))
		eventually.True(t, eventually.Soon, "the tombstones end", func() error {
			if n := r.registry.State().Counts().Tombstones; n > 0 {
				return fmt.Errorf("%d are left", n)
			}
			return nil
		})
	})
}
