package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// If only the identity file was restored, it is older than the log. The replica then takes a higher incarnation than
// the registry knows, and loses no registration.
func TestRestoredIdentityFile(t *testing.T) {
	for _, forgotten := range []int{1, 2, 4} {
		runInBubble(t, fmt.Sprint(forgotten), func(t *testing.T) {
			cfg := testConfig(t)
			mustClose(t, openReady(t, cfg))
			old, known := identityOf(t, cfg.DataPath), uint64(0)
			for life := range forgotten {
				r := openReady(t, cfg)
				for n := range 20 {
					register(t, session(t, r, life), fmt.Sprintf("topic-%d", n), "")
				}
				known = r.Status(t.Context()).Incarnation
				mustClose(t, r)
			}
			writeIdentity(t, cfg.DataPath, old)
			checkOlderIdentity(t, open(t, cfg), known)
		})
	}
}

func checkOlderIdentity(t *testing.T, r *Replica, known uint64) {
	early := session(t, r, 7) // The replica does not know yet that its incarnation is stale.
	register(t, early, "topic-0", "channel")
	done := make(chan struct{})
	go func() { // Status must be safe while the incarnation changes.
		defer close(done)
		for range 200 {
			_ = r.Status(t.Context())
		}
	}()
	waitReady(t, r)
	<-done
	register(t, early, "topic-1", "")
	now := read(t, r)
	if !lists(now, "topic-0", 7) || !lists(now, "topic-1", 7) || !lists(now, "topic-19", 0) {
		t.Errorf("the registry has %s", listings(now))
	}
	got := r.Status(t.Context()).Incarnation
	if kept := identityOf(t, r.data.Dir).Incarnation; got <= known || got != kept {
		t.Errorf("incarnation %d, in the data path %d, the log knows %d", got, kept, known)
	}
	if r.LastUpdate(fsm.SessionKey{Replica: r.ID(), Incarnation: got, Number: early.Number()}).IsZero() {
		t.Error("the session that came early is not found under the new incarnation")
	}
	select {
	case err := <-r.Failed():
		t.Error(err)
	default:
	}
}

// Several batches of the old incarnation may be in flight when the new one begins. Their late rejections are ignored.
func TestLateRefusalsOfAnOlderIncarnation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		awaitApplied(t, r)
		before := r.Status(t.Context()).Incarnation
		for _, known := range []uint64{before - 1, before} {
			if err := r.replaceIncarnation(&fsm.IncarnationError{Known: known}); err != nil {
				t.Errorf("refused: %v", err)
			}
		}
		if got := r.Status(t.Context()).Incarnation; got != before {
			t.Errorf("incarnation %d, want %d", got, before)
		}
		register(t, session(t, r, 1), "topic", "")
		if !lists(read(t, r), "topic", 1) {
			t.Error("not listed")
		}
	})
}

// If another process uses the same ID, this replica shuts down with a one-line error.
func TestAnotherProcessWithTheSameID(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		other := fsm.Header{Replica: r.ID(), Incarnation: r.Status(t.Context()).Incarnation + 1, First: 1}
		entry := other.AppendEntry(nil, 1, fsm.AppendChange(nil, new(fsm.OpenReplica("r1"))))
		if err := r.raft.Apply(entry, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		register(t, session(t, r, 1), "topic", "")
		select {
		case err := <-r.Failed():
			for _, part := range []string{r.ID(), "stop one of the two", "never copy a data path"} {
				if !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "\n") {
					t.Errorf("error does not say %q on one line: %v", part, err)
				}
			}
		case <-time.After(eventually.Soon):
			t.Fatal("the replica goes on")
		}
		mustClose(t, r)
		eventually.True(t, eventually.Soon, "again", func() error {
			again, err := openListening(t, cfg)
			if err != nil {
				return err
			}
			t.Cleanup(func() { _ = again.Close() })
			waitReady(t, again)
			return nil
		})
	})
}

// Whichever stage of a start fails, Open returns that error and releases everything, even if a peer
// has connections of every kind waiting to be served.
func TestStartFailsAtEachStageWhilePeersCall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		caller, stopped := c.replicas[0], c.replicas[2]
		c.stop(2)
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, []byte("neither a directory nor a key"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, stage := range []struct {
			want     string
			sabotage func(*Config)
		}{
			{file, func(cfg *Config) { cfg.DataPath = file }},
			{file, func(cfg *Config) { cfg.GossipKeyFile = file }},
			{"the ports are taken", func(cfg *Config) { cfg.Without.Ports = "the ports are taken" }},
			{"cannot write the votes file", func(cfg *Config) {
				cfg.Host.SyncHook = func(path string) error {
					if strings.HasPrefix(filepath.Base(path), storage.VotesFile) {
						return syscall.EIO
					}
					return nil
				}
			}},
			{"listen for gossip", func(cfg *Config) { cfg.Gossip.Bind = caller.gossip.Address }},
		} {
			cfg := c.config(2, stopped.data.Dir)
			cfg.Listener = listenForReplicas(t, cfg)
			address := cfg.Listener.Addr().String()
			stage.sabotage(&cfg)
			// The first dial announces the start, after the cluster port has opened and before Raft runs.
			var called atomic.Bool
			below := cfg.Host.Network
			cfg.Host.Network = dialingNetwork{below, func(ctx context.Context, network, to string) (net.Conn, error) {
				if !called.Swap(true) {
					callWithEveryKind(t, caller, stopped.ID(), address)
				}
				return below.DialContext(ctx, network, to)
			}}
			_, err := Open(cfg)
			if err == nil || !strings.Contains(err.Error(), stage.want) || errors.Is(err, errCloseTimeout) {
				t.Fatalf("error %q, want only one about %q", err, stage.want)
			}
			if conn, err := caller.cfg.Host.DialContext(t.Context(), "tcp", address); err == nil {
				_ = conn.Close()
				t.Errorf("%s: the cluster port is still open", stage.want)
			}
		}
		waitReady(t, c.start(2))
	})
}

// callWithEveryKind leaves a connection of each kind open to a starting replica until the test ends.
// It returns once the replica has accepted the RPC connection; the other kinds may wait in the handshake.
func callWithEveryKind(t *testing.T, from *Replica, id, address string) {
	t.Helper()
	for _, kind := range []byte{port.KindRaft, port.KindJournal} {
		from.lifecycle.background.Go(func() {
			if conn, err := from.port.DialAddress(t.Context(), kind, id, address); err == nil {
				<-t.Context().Done()
				_ = conn.Close()
			}
		})
	}
	conn, err := from.port.DialAddress(t.Context(), port.KindCall, id, address)
	if err != nil {
		t.Error(err)
		return
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", rpc.StatsPath, id); err != nil {
		t.Error(err)
	}
}

func TestFailedStartReportsItsCauseWhenTheReleaseHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		life := newLifecycle()
		life.atRelease(func() error {
			<-t.Context().Done()
			return nil
		})
		cause := errors.New("the start failed")
		if err := life.abort(cause); !errors.Is(err, cause) || !errors.Is(err, errCloseTimeout) {
			t.Errorf("error %v", err)
		}
	})
}

// A replica stops if it cannot record that its log has entries, because the next start could
// otherwise mistake a lost log for a new one.
func TestReplicaStopsIfItCannotRecordItsFirstEntry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		if identityOf(t, r.data.Dir).Phase != storage.Member {
			t.Error("it is not written down")
		}
		if err := r.data.Update(func(me *storage.Identity) { me.Phase = storage.Admitted }); err != nil {
			t.Fatal(err)
		}
		blocked(t, r.data.Dir, storage.IdentityFile)
		r.dispatcher.started()
		select {
		case err := <-r.Failed():
			if !errors.Is(err, ErrData) {
				t.Errorf("it ends with %v", err)
			}
		default:
			t.Error("it goes on")
		}
	})
}

func TestJoiningSavesThePeerTable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := formingReplica(t)
		r.peers.LearnGossip(gossipedAs("a", 1, 1))
		if err := r.membership.BecomeMember("c", storage.Admitted); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "saved", func() error {
			if b, err := peers.LoadTable(r.data, "c", peers.TableConfig{}); err != nil || b.Get("a").Name != "n-a" {
				return fmt.Errorf("error %w, %+v", err, b.All())
			}
			return nil
		})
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
