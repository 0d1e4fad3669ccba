package clustertest

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"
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
