package cluster

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// Opening the network can take seconds, in which the volume that has passed the probe may be unmounted.
func TestVolumeIsUnmountedAfterTheProbe(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.DataPath += "/data"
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

// A replica that was killed just after its first snapshot records its membership while Raft starts, and repeats
// that write while the disk fails. The bubble fails the test if the attempt outlasts Close.
func TestCloseEndsAStartThatRepeatsAWrite(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		if err := r.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		if err := r.data.Update(func(me *storage.Identity) { me.Phase = storage.Admitted }); err != nil {
			t.Fatal(err)
		}
		mustClose(t, r)

		var n *Node
		cfg.Host.SyncHook = func(path string) error {
			if n.registry.Head().Index() > 0 { // Raft has restored the snapshot.
				return &fs.PathError{Op: "sync", Path: path, Err: syscall.EIO}
			}
			return nil
		}
		n = NewNode(cfg)
		network := cfg.Network
		network.Listener = listenForReplicas(t, cfg)
		ctx, cancel := context.WithTimeout(t.Context(), openLimit)
		defer cancel()
		_, err := n.Attach(ctx, func() (Network, error) { return network, nil })
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Attach has not waited for the disk: error %v", err)
		}
		if err := n.Close(); err == nil {
			t.Error("Close does not report the unfinished start")
		}
		time.Sleep(closeLimit) // The attempt uses the data path until it has ended.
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
