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

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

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
