package clustertest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/simulation"
)

const overlayFlag = "-without-quorum=overlay"

// diskFault is a way for a disk to be unusable, and how a replica must report it.
type diskFault struct {
	name string
	// err is the error of each sync, or nil if syncs hang.
	err          error
	reason, kind string
}

var (
	hungDisk    = diskFault{"hung", nil, "its disk hangs", diag.SlowDisk}
	fullDisk    = diskFault{"full", syscall.ENOSPC, "its disk is full", diag.DiskFull}
	failingDisk = diskFault{"failing", syscall.EIO, "its disk has failed (input/output error)", diag.DiskFailed}
)

var diskFaults = []diskFault{
	hungDisk,
	fullDisk,
	failingDisk,
	{"corrupt", syscall.EBADMSG, "its disk has failed (" + syscall.EBADMSG.Error() + ")", diag.DiskFailed},
	{"read-only", syscall.EROFS, "its disk has failed (read-only file system)", diag.DiskFailed},
}

func (f diskFault) inject(replicas ...replica) {
	for _, r := range replicas {
		if f.err == nil {
			r.Disk.Hang()
		} else {
			r.Disk.Fail(f.err)
		}
	}
}

func withEachDiskFault(t *testing.T, body func(w *world, f diskFault)) {
	t.Parallel()
	for _, f := range diskFaults {
		t.Run(f.name, func(t *testing.T) { simulate(t, func(w *world) { body(w, f) }) })
	}
}

// awaitDiskFinding waits until the witness reports the fault of the sick replica's disk.
func (w *world) awaitDiskFinding(witness, sick replica, f diskFault) {
	w.awaitStatus(witness, "the fault is reported", func(s api.Status) bool {
		return slices.ContainsFunc(s.Findings, func(found api.Finding) bool {
			return found.Kind == f.kind && slices.Contains(found.Where, sick.Name()) &&
				strings.Contains(found.Do, "on its own")
		})
	})
}

func (w *world) awaitUnready(r replica, f diskFault) {
	w.awaitStatus(r, f.reason, func(s api.Status) bool { return !s.Ready && s.Reason == f.reason })
}

func TestOverlayOutlivesTheLeadersDisk(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		c := w.startCluster(3)
		sick := c.AwaitLeader()
		other := c.Without(sick)[0]
		s := w.connectToAll(c, 1, "REGISTER before")[slices.Index(c, sick)]
		w.agree(c)
		f.inject(sick)
		w.create(other, "meanwhile")
		w.awaitUnready(sick, f)
		if status := w.status(sick); status.Leader == sick.Name() || status.Role == api.RoleLeader {
			w.Errorf("the former leader names itself: %+v", status)
		}
		w.awaitDiskFinding(sick, sick, f)
		w.awaitDiskFinding(other, sick, f)
		time.Sleep(time.Minute)
		if found := w.status(sick).Findings; slices.ContainsFunc(found, func(f api.Finding) bool {
			return f.Kind == diag.NoLeader
		}) {
			w.Errorf("the cluster has a leader, but the findings are %+v", found)
		}
		w.send(s, "REGISTER during")
		w.checkListed(sick, "before", 1, true)
		w.checkListed(sick, "during", 1, true)

		sick.Disk.Repair()
		w.Await("the cluster is healthy", c.Healthy)
		w.agree(c)
		w.send(s, "PING") // The connection has survived.
		w.checkListed(other, "during", 1, true)
		w.checkTopics(sick, "before", "during", "meanwhile")
	})
}

func TestOverlayOutlivesAllDisks(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		c := w.startCluster(3)
		f.inject(c...)
		for _, r := range c {
			w.connect(r, 1, "REGISTER orders")
		}
		time.Sleep(30 * time.Second)
		for _, r := range c {
			w.checkListed(r, "orders", 1, true)
		}
		for _, r := range c {
			r.Disk.Repair()
		}
		w.Await("the cluster is healthy", c.Healthy)
		w.agree(c)
		w.checkSessions(c[0], 3, 0)
	})
}

// The library cannot cope with the failure of some writes: the first entry, a membership change, and those
// of the identity. The disk therefore fails at each write in turn, while a cluster forms and grows.
func TestOverlayOutlivesAFailureAtAnyWrite(t *testing.T) {
	t.Parallel()
	for n := 1; n <= 40; n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			simulate(t, func(w *world) {
				c := cluster{w.AddReplica("r1"), w.AddReplica("r2", "-join=r1")}
				c = append(c, w.AddReplica("r3", "-join=r1"))
				sick := c[n%2]
				reached := sick.Disk.HangAt(1 + n/2*2)
				for _, r := range c {
					w.Must(r.Start())
				}
				<-reached
				sick.Disk.Repair()
				sick.Disk.Fail(syscall.EIO) // The write that hung succeeds, and the next one fails.
				time.Sleep(15 * time.Second)
				sick.Disk.Repair()
				w.Await("the cluster is healthy", c.Healthy)
				w.commitAtEach(c)
			})
		})
	}
}

// The leader keeps retrying its requests, which must not pile up behind the hung disk. The test counts the
// goroutines of the whole process, so it is not parallel.
func TestHungDiskDoesNotCollectGoroutines(t *testing.T) {
	simulation.Run(t, 1, func(sw *simulation.World) {
		w := &world{World: sw}
		c := w.startCluster(3)
		sick := follower(c)
		sick.Disk.Hang()
		w.create(c.AwaitLeader(), "orders")
		time.Sleep(30 * time.Second)
		before := runtime.NumGoroutine()
		time.Sleep(2 * time.Minute)
		if after := runtime.NumGoroutine(); after > before+20 {
			w.Errorf("%d goroutines have become %d", before, after)
		}
		sick.Disk.Repair()
	})
}

// restartOnBadDisk kills the replicas, and starts them again on unusable disks.
func (w *world) restartOnBadDisk(f diskFault, replicas ...replica) {
	for _, r := range replicas {
		r.Kill()
	}
	f.inject(replicas...)
	for _, r := range replicas {
		w.Must(r.Start())
	}
	for _, r := range replicas {
		w.awaitUnready(r, f)
		w.Await(r.Name()+" serves lookups", func() error { _, err := r.Topics(); return err })
	}
}

func TestOverlayStartsOnBadDisks(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		c := w.startCluster(3)
		w.create(c[0], "stored")
		w.agree(c)
		w.restartOnBadDisk(f, c...)
		var sessions []*simulation.Session
		for _, r := range c {
			sessions = append(sessions, w.connect(r, 1, "REGISTER orders billing", "REGISTER gone#ephemeral"))
		}
		time.Sleep(20 * time.Second)
		for i, r := range c {
			w.send(sessions[i], "UNREGISTER gone#ephemeral")
			w.checkTopics(r, "orders", "stored")
			w.awaitDiskFinding(r, r, f)
			if found := w.status(r).Findings; len(found) != 1 {
				w.Errorf("the disk explains everything, but the findings are %+v", found)
			}
		}

		for _, r := range c {
			r.Disk.Repair()
		}
		for range 200 {
			w.checkListed(c[0], "orders", 1, true)
			time.Sleep(50 * time.Millisecond)
		}
		w.Await("the cluster is healthy", c.Healthy)
		w.agree(c)
		w.checkSessions(c[0], 3, 0)
		w.send(sessions[0], "REGISTER later")
		w.agree(c)
		w.checkTopics(c[1], "later", "orders", "stored")
	})
}

// Dashboards and alerts must find the same series while a replica waits for its disk.
func TestStartOnABadDiskKeepsAllMetrics(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		r := w.startOne()
		w.restartOnBadDisk(f, r)
		metrics := w.metrics(r)
		for _, sample := range []string{"term 0", "voters_alive 0", `gossip_members{state="alive"} 0`,
			"leader_changes_seen_total 0", "log_sync_duration_seconds_count 0"} {
			if !strings.Contains(metrics, "\nraftlookupd_"+sample+"\n") {
				w.Errorf("the metrics lack %s", sample)
			}
		}
		r.Disk.Repair()
		w.awaitReady(r)
		if !strings.Contains(w.metrics(r), "\nraftlookupd_voters_alive 1\n") {
			w.Errorf("the metrics do not follow Raft once it has attached")
		}
	})
}

// The stored log may never have been committed, so it must not count towards the index of a response.
func TestIndexDoesNotGoBackWhenTheDiskRecovers(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		c := w.startCluster(3)
		w.create(c[0], "stored")
		w.agree(c)
		c[1].Kill()
		c[2].Kill()
		w.restartOnBadDisk(f, c[0])
		before, err := c[0].Get("/topics")
		w.Must(err)
		c[0].Disk.Repair()
		w.awaitLine(c[0], "the disk works again")
		after, err := c[0].Get("/topics")
		w.Must(err)
		if after.Index() < before.Index() {
			w.Errorf("the index went back from %d to %d", before.Index(), after.Index())
		}
		w.checkTopics(c[0], "stored")
	})
}

// Neither a slow request nor the start of Raft holds up other clients.
func TestNoClientWaitsWhenTheDiskRecovers(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		r := w.startOne()
		w.restartOnBadDisk(f, r)
		client := w.AddMachine("client").NewProcess()
		slow, err := client.DialContext(w.Context(), "tcp", r.HTTPAddress())
		w.Must(err)
		defer slow.Close()
		_, err = io.WriteString(slow, "POST /topics/apply HTTP/1.1\r\nHost: r1\r\nContent-Length: 100\r\n\r\n{")
		w.Must(err)
		r.Disk.Repair()
		for countLines(r, "the disk works again") == 0 && w.Elapsed() < time.Minute {
			began := time.Now()
			_, err := simulation.Request(w.Context(), client, http.MethodGet, "http://"+r.HTTPAddress()+"/ping")
			if took := time.Since(began); err != nil || took > 100*time.Millisecond {
				w.Fatalf("a request took %s: %v", took, err)
			}
			time.Sleep(20 * time.Millisecond)
		}
		w.awaitReady(r)
	})
}

// A replica that has started on a bad disk does not help the only other voter to a quorum.
func TestReplicaOnABadDiskDoesNotVote(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		c := w.startCluster(3)
		c[2].Kill()
		w.restartOnBadDisk(f, c[1])
		time.Sleep(20 * time.Second)
		if leader := w.status(c[0]).Leader; leader != "" {
			w.Errorf("%s leads", leader)
		}
		w.Must(c[1].Stop())
	})
}

func TestFirstStartOnABadDisk(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		r := w.AddReplica("r1")
		f.inject(r)
		w.Must(r.Start())
		if errors.Is(f.err, syscall.EROFS) {
			w.awaitExit(r, "data path", "read-only file system")
			return
		}
		w.awaitUnready(r, f)
		w.connect(r, 1, "REGISTER orders")
		time.Sleep(3 * time.Second)
		w.checkListed(r, "orders", 1, true)
		r.Disk.Repair()
		w.awaitReady(r)
		w.checkListed(r, "orders", 1, true)
	})
}

func TestDiskHangsInTheMiddleOfAStart(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.create(r, "stored")
		w.Must(r.Stop())
		r.Disk.HangAt(3)
		w.Must(r.Start())
		w.awaitUnready(r, diskFaults[0])
		w.connect(r, 1, "REGISTER orders")
		time.Sleep(3 * time.Second)
		w.checkListed(r, "orders", 1, true)
		r.Disk.Repair()
		w.awaitReady(r)
		w.checkTopics(r, "orders", "stored")
	})
}

func TestBadDiskDoesNotHideAWrongDataPath(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.Must(r.Stop())
		r.Disk.Fail(syscall.EROFS)
		w.Must(r.Start("-name=another"))
		w.awaitExit(r, `belongs to replica "r1"`)
		w.write(filepath.Join(r.DataPath(), "raft.db"), "damaged")
		w.Must(r.Start())
		w.awaitExit(r, "raft.db is truncated or corrupt")
	})
}

func TestOverlayStopsCleanlyOnAFailedDisk(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		r.Disk.Fail(syscall.EIO)
		w.Must(r.Stop())
	})
}

// nsqd gives up on a command after one second.
func TestStartOnAHungDiskKeepsNoNsqdWaiting(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startCluster(3).AwaitLeader()
		for sync := 1; sync <= 6; sync++ {
			r.Kill()
			r.Disk.HangAt(sync)
			began := time.Now()
			w.Must(r.Start())
			w.connect(r, sync)
			if took := time.Since(began); took >= time.Second {
				w.Errorf("with a disk that hangs at sync %d, IDENTIFY took %s", sync, took)
			}
			r.Disk.Repair()
			w.awaitReady(r)
		}
	})
}

func TestVotersWithBadDisksDoNotFloodTheLog(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		leader := c.AwaitLeader()
		others := c.Without(leader)
		diskFaults[0].inject(others...)
		w.connect(leader, 1, "REGISTER orders")
		time.Sleep(4 * time.Second)
		leader.Kill()
		time.Sleep(10 * time.Second)
		for _, r := range others {
			if n := countLines(r, "cannot start an election"); n > 30 {
				w.Errorf("%s has tried %d elections", r, n)
			}
			r.Disk.Repair()
		}
	})
}

// A balancer must still route consumers when no replica is fit for a rollout.
func TestLookupsAreWorthAskingOnBadDisks(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		c := w.startCluster(3)
		f.inject(c...)
		for _, r := range c {
			w.connect(r, 1, "REGISTER orders")
		}
		time.Sleep(30 * time.Second)
		w.restartOnBadDisk(f, c[0])
		for _, r := range c {
			if _, err := r.Get("/readyz?for=lookups"); err != nil {
				w.Errorf("%v is not ready for lookups: %v", r, err)
			}
		}
		if c[0].Ready() == nil {
			w.Errorf("a replica without a disk is ready for a rollout")
		}
		for _, r := range c {
			r.Disk.Repair()
		}
	})
}

// A write that a replica takes while it waits for its disk never reaches the log, however late it ends.
func TestWriteBeforeRaftAttachesIsNeverSent(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		c := w.startCluster(3)
		sick := follower(c)
		other := c.Without(sick)[0]
		w.create(other, "orders")
		w.restartOnBadDisk(f, sick)
		if err := sick.Post("/topic/delete?topic=orders"); err == nil {
			w.Errorf("the deletion has succeeded without a disk")
		}
		w.checkTopics(sick)
		sick.Disk.Repair()
		w.Await("the cluster is healthy", c.Healthy)
		time.Sleep(10 * time.Second)
		w.checkTopics(sick, "orders")
		w.checkTopics(other, "orders")
	})
}

// A script creates a topic as soon as a new standalone replica responds. A slow disk must not cost it that topic.
func TestFirstStartOnASlowDisk(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1")
		r.Disk.Slow(600 * time.Millisecond)
		w.Must(r.Start())
		w.Await("it responds", func() error { _, err := r.Get("/ping"); return err })
		w.Must(r.Post("/topic/create?topic=orders"))
		if countLines(r, "level=ERROR") > 0 {
			w.Errorf("a slow disk was logged as an error")
		}
	})
}

// A first start waits for a slow disk without calling that a fault.
func TestRequestsDoNotWaitForASlowStart(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1", "-join=r2")
		r.Disk.Slow(2 * time.Second)
		began := time.Now()
		w.Must(r.Start())
		if status := w.status(r); status.Ready || time.Since(began) > 1400*time.Millisecond {
			w.Errorf("after %s, the status is %+v", time.Since(began), status)
		}
		r.Disk.Repair()
	})
}

// lookupctl goes on to the next replica only after an error that proves that nothing was done.
func TestOperationsWithoutADiskFindNoLeader(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		r := follower(w.startCluster(3))
		w.restartOnBadDisk(f, r)
		if err := r.Post("/cluster/transfer"); err == nil || !strings.Contains(err.Error(), "NO_LEADER") {
			w.Errorf("got %v", err)
		}
		r.Disk.Repair()
	})
}

// A replica that waits for its disk knows no other member, but describes itself as it did before.
func TestStatusOfAReplicaThatWaitsForItsDisk(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		before := w.status(r).Members[0]
		w.restartOnBadDisk(fullDisk, r)
		s := w.status(r)
		got := s.Members[0]
		if len(s.Members) != 1 || got.Name != before.Name || got.ID != before.ID || got.Version != before.Version ||
			got.Addresses.TCP != before.Addresses.TCP || got.Addresses.HTTP != before.Addresses.HTTP ||
			got.Role != api.RoleNone || got.Health != api.Health(fullDisk.reason) ||
			got.WithoutQuorum != api.WithoutQuorumAuto {
			w.Errorf("the members are %+v, and were %+v", s.Members, before)
		}
	})
}

// With a full disk, pending changes cannot commit, so waiting for them would only delay the restart.
func TestReplicaWithAFullDiskStopsAtOnce(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		fullDisk.inject(r)
		w.connect(r, 1, "REGISTER orders")
		w.awaitUnready(r, fullDisk)
		began := time.Now()
		w.stop(r)
		if took := time.Since(began); took >= time.Second {
			w.Errorf("stopping took %s", took)
		}
	})
}
