package clustertest

import (
	"os"
	"syscall"
	"testing"
	"time"
)

// unmount hides a replica's data path, and returns a function that brings it back.
func (w *world) unmount(r replica) (mount func()) {
	volume := r.DataPath() + ".volume"
	w.Must(os.Rename(r.DataPath(), volume))
	return func() {
		w.Must(os.RemoveAll(r.DataPath()))
		w.Must(os.Rename(volume, r.DataPath()))
	}
}

func TestWaitingReplicaKeepsItsIdentity(t *testing.T) {
	for name, fillMountPoint := range map[string]func(w *world, dir string){
		"no directory":    func(*world, string) {},
		"empty directory": func(w *world, dir string) { w.Must(os.Mkdir(dir, 0o755)) },
		"another replica's files": func(w *world, dir string) {
			other := w.startSingle("other", "-name=r1")
			w.stop(other)
			w.Must(os.Rename(other.DataPath(), dir))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.startOne()
				w.create(r, "stored")
				id := w.status(r).ID
				w.stop(r)
				r.Disk.Fail(syscall.EROFS)
				w.launch(r)
				w.awaitProblem(r, "read-only file system")

				mount := w.unmount(r)
				fillMountPoint(w, r.DataPath())
				r.Disk.Repair()
				w.awaitProblem(r, "no longer holds this replica's files", "mount")
				time.Sleep(10 * time.Second)
				w.checkTopics(r, "stored")

				mount()
				w.awaitReady(r)
				w.checkTopics(r, "stored")
				if now := w.status(r).ID; now != id {
					w.Errorf("the ID has changed from %s to %s", id, now)
				}
			})
		})
	}
}

// A change of address reopens the data path, which may have been detached from under the open files.
func TestReopenedReplicaKeepsItsIdentity(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		r := follower(c)
		id := w.status(r).ID
		mount := w.unmount(r)
		r.Move()
		w.awaitProblem(r, "no longer holds this replica's files")
		mount()
		w.awaitAllWell(c)
		if now := w.status(r).ID; now != id {
			w.Errorf("the ID has changed from %s to %s", id, now)
		}
	})
}
