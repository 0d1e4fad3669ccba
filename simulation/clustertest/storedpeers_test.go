package clustertest

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// Without its keys, a replica that waits for its disk cannot ask its peers, but still has the stored registry.
func TestWaitingReplicaWithDamagedKeys(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, overlayFlag)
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
		c := w.startCluster(3, append(tlsFlags(api.TLSPrefer, files), overlayFlag)...)
		sick := follower(c)
		w.awaitTLS(c, api.TLSPrefer)
		sick.Flags = append(sick.Flags, tlsFlags(api.TLSPrefer, certstest.New(w.T, "another").Replica(w.T))...)
		w.restartOnBadDisk(fullDisk, sick)
		w.create(c.Without(sick)[0], "jobs/work")
		time.Sleep(5 * time.Second)
		w.checkChannels(sick, "work")
	})
}
