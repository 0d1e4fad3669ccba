package cluster

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"testing"
	"testing/synctest"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Opening the network can take seconds, in which the volume that has passed the probe may be unmounted.
func TestVolumeIsUnmountedAfterTheProbe(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.DataPath += "/data"
		cfg.Mode = api.WithoutQuorumOverlay
		mustClose(t, openReady(t, cfg))

		n := NewNode(cfg)
		defer n.Close()
		network := cfg.Network
		network.Listener = listenForReplicas(t, cfg)
		ctx, cancel := context.WithTimeout(t.Context(), openRetry/2)
		defer cancel()
		_, err := n.Attach(ctx, func() (Network, error) {
			return network, os.Rename(cfg.DataPath, cfg.DataPath+".volume")
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Attach has not waited for the volume: error %v", err)
		}
		if fault := n.startFault.Load(); fault == nil || !errors.Is(*fault, storage.ErrDataMissing) {
			t.Error("the missing volume is not reported")
		}
		if _, err := os.Stat(cfg.DataPath); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the data path has been created again: error %v", err)
		}
		if err := network.Listener.Close(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("the cluster port is still taken, so that the next attempt would fail: error %v", err)
		}
	})
}

// Clients wait until a standalone replica is ready, but not for one that cannot become ready.
func TestAwaitStandalone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		disk.hangAfter(writesBeforeFirstEntry + 1)
		r := open(t, cfg)
		waits := func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 10*standalonePoll)
			defer cancel()
			r.awaitStandalone(ctx)
			return ctx.Err() != nil
		}
		if !waits() {
			t.Error("clients do not wait for the first entry")
		}
		r.SetLeft(true)
		if waits() {
			t.Error("clients wait for a replica that has left")
		}
		r.SetLeft(false)

		// Raft never resolves some of the futures that are pending at its shutdown, so let them finish.
		disk.repair()
		waitReady(t, r)
		awaitKeys(t, r)
		synctest.Wait()
		r.raft.Shutdown()
		if waits() {
			t.Error("clients wait although Raft has stopped")
		}
	})
}
