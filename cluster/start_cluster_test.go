package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// Whichever stage of a start fails, Open returns that error and releases everything, even if a peer
// has connections of every kind waiting to be served.
func TestStartFailsAtEachStageWhilePeersCall(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		all := w.startCluster(3)
		caller, stopped := all[0], all[2]
		w.stop(stopped)
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, []byte("neither a directory nor a key"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, stage := range []struct {
			want     string
			sabotage func(*cluster.Config)
		}{
			{file, func(cfg *cluster.Config) { cfg.DataPath = file }},
			{file, func(cfg *cluster.Config) { cfg.GossipKeyFile = file }},
			{"the ports are taken", func(cfg *cluster.Config) { cfg.Without.Ports = "the ports are taken" }},
			{"cannot write the votes file", func(cfg *cluster.Config) {
				w.Must(os.Remove(filepath.Join(cfg.DataPath, storage.VotesFile))) // An intact one is not written.
				cfg.Host.SyncHook = func(path string) error {
					if strings.HasPrefix(filepath.Base(path), storage.VotesFile) {
						return syscall.EIO
					}
					return nil
				}
			}},
			{"listen for gossip", func(cfg *cluster.Config) { cfg.Gossip.Bind = caller.Gossip().Address }},
		} {
			cfg := cluster.ConfigAt(t, stopped.Data().Dir)
			cfg.Name, cfg.BootstrapExpect = stopped.Name(), len(all)
			cfg.Gossip.Join = []string{all[0].Gossip().Address, all[1].Gossip().Address}
			cfg.Listener = cluster.ListenForReplicas(t, cfg)
			address := cfg.Listener.Addr().String()
			stage.sabotage(&cfg)
			// The first TCP dial announces the start, after the cluster port has opened and before Raft runs.
			var called atomic.Bool
			below := cfg.Host.Network
			cfg.Host.Network = cluster.WithDial(below, func(ctx context.Context, network, to string) (net.Conn, error) {
				if network == "tcp" && !called.Swap(true) {
					callWithEveryKind(t, w, caller, stopped.ID(), address)
				}
				return below.DialContext(ctx, network, to)
			})
			_, err := cluster.Open(cfg)
			if err == nil || !strings.Contains(err.Error(), stage.want) || errors.Is(err, cluster.ErrCloseTimeout) {
				t.Fatalf("error %q, want only one about %q", err, stage.want)
			}
			if conn, err := caller.Config().Host.DialContext(t.Context(), "tcp", address); err == nil {
				_ = conn.Close()
				t.Errorf("%s: the cluster port is still open", stage.want)
			}
		}
		cluster.WaitReady(t, w.startAgain(stopped))
	})
}

// callWithEveryKind leaves a connection of each kind open to a starting replica until the test ends.
// It returns once the replica has accepted the RPC connection; the other kinds may wait in the handshake.
func callWithEveryKind(t *testing.T, w *world, from *cluster.Replica, id, address string) {
	t.Helper()
	for _, kind := range []byte{port.KindRaft, port.KindJournal} {
		w.Go(func(ctx context.Context) {
			if conn, err := from.Port().DialAddress(ctx, kind, id, address); err == nil {
				<-ctx.Done()
				_ = conn.Close()
			}
		})
	}
	conn, err := from.Port().DialAddress(t.Context(), port.KindCall, id, address)
	if err != nil {
		t.Error(err)
		return
	}
	w.atEnd(func() { _ = conn.Close() })
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", rpc.StatsPath, id); err != nil {
		t.Error(err)
	}
}

// A replica's virtual machine has been reverted with its memory, so the log has changes under the numbers that
// its journal uses next. Its own write must not be taken for one of them.
func TestRegistryAheadOfTheJournal(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		r := w.follower()
		daemon := w.daemon(r)
		cluster.AwaitApplied(t, r)
		h := fsm.Header{Replica: r.ID(), Incarnation: r.Journal().Incarnation(), First: r.Journal().Newest() + 1}
		forgotten := h.AppendEntry(nil, 1, fsm.AppendChange(nil, new(fsm.CreateTopic("before"))))
		daemon.Disk.Slow(100 * time.Millisecond)
		if err := w.leader().Raft().Apply(forgotten, 0).Error(); err != nil {
			t.Fatal(err)
		}
		if err := r.Change(t.Context(), fsm.CreateTopic("after")); err == nil {
			t.Error("a write was acknowledged that the cluster has dropped")
		}
		daemon.Disk.Repair()
		restarted := w.awaitOpened(daemon, r)
		cluster.WaitReady(t, restarted)
		cluster.MustChange(t, restarted, fsm.CreateTopic("after"))
		if got := restarted.Registry().State().TopicNames(); !slices.Equal(got, []string{"after", "before"}) {
			t.Errorf("the registry has the topics %q", got)
		}
	})
}
