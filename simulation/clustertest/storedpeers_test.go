package clustertest

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// Without its keys, a replica that waits for its disk cannot ask its peers, but still has the stored registry.
func TestWaitingReplicaWithDamagedKeys(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		sick := follower(c)
		w.create(sick, "jobs/work")
		w.agree(c)
		w.stop(sick)
		w.write(filepath.Join(sick.DataPath(), "keys.json"), "{")
		sick.Disk.Fail(syscall.EROFS)
		w.Must(sick.Start())
		w.awaitLine(sick, "cannot call the other replicas")
		time.Sleep(5 * time.Second)
		if header := w.checkChannels(sick, "work").Header; header.Get("X-Raftlookup-Unconfirmed") == "" {
			w.Errorf("the list counts as confirmed: %v", header)
		}
	})
}

// A replica that waits for its disk calls its peers in plaintext if they reject its certificate, as a running one does.
func TestWaitingReplicaWithAnUntrustedCertificate(t *testing.T) {
	simulate(t, func(w *world) {
		files := certstest.New(w.T, "ours").Replica(w.T)
		c := w.startCluster(3, tlsFlags(api.TLSPrefer, files)...)
		sick := follower(c)
		w.awaitTLS(c, api.TLSPrefer)
		sick.Flags = append(sick.Flags, tlsFlags(api.TLSPrefer, certstest.New(w.T, "another").Replica(w.T))...)
		w.restartOnBadDisk(fullDisk, sick)
		w.create(c.Without(sick)[0], "jobs/work")
		time.Sleep(5 * time.Second)
		w.checkChannels(sick, "work")
	})
}

// dialRecorder is a network that remembers the connections that it has opened.
type dialRecorder struct {
	host.Network

	mu    sync.Mutex
	conns []net.Conn
}

func (d *dialRecorder) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.Network.DialContext(ctx, network, address)
	if err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.conns = append(d.conns, conn)
	}
	return conn, err
}

func (d *dialRecorder) openConns() []net.Conn {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.conns), isClosed)
}

func isClosed(conn net.Conn) bool {
	_, err := conn.Write(nil)
	return errors.Is(err, net.ErrClosed)
}

// The stored addresses and keys become outdated, so a replica uses them only until its disk works.
func TestStoredPeersAreCalledOnlyUntilTheDiskWorks(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		sick, dials := follower(c), &dialRecorder{}
		w.create(sick, "jobs/work")
		w.agree(c)
		sick.AlterHost = func(h *host.Host) { dials.Network, h.Network = h.Network, dials }
		w.restartOnBadDisk(fullDisk, sick)
		time.Sleep(3 * time.Second)
		stored := dials.openConns()
		if len(stored) != 2 {
			w.Errorf("%d connections are open during the wait, want one to each peer", len(stored))
		}

		sick.Disk.Repair()
		w.awaitLine(sick, "the disk works again")
		time.Sleep(3 * time.Second)
		for _, conn := range slices.DeleteFunc(stored, isClosed) {
			w.Errorf("the connection to the stored peer at %s is still open", conn.RemoteAddr())
		}

		// At the next fault, the running replica asks its peers itself.
		w.awaitReady(sick)
		fullDisk.inject(sick)
		w.create(c.Without(sick)[0], "jobs/new")
		w.awaitUnready(sick, fullDisk)
		w.checkChannels(sick, "new", "work")
	})
}
