package search

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/history"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// freeDisks returns the nodes whose disks have no active fault.
func (t *task) freeDisks(nodes ...*node) []*node {
	return slices.DeleteFunc(nodes, func(n *node) bool { return t.hadDiskFault(n, time.Now()) })
}

func (t *task) breakDisk() { t.breakDisks(t.targets()) }

// breakAllDisks injects the same fault everywhere, as shared storage or a common cause does.
func (t *task) breakAllDisks() { t.breakDisks(slices.Clone(t.nodes)) }

func (t *task) breakDisks(nodes []*node) {
	f := t.inject(&fault{disks: t.freeDisks(nodes...)})
	for _, n := range f.disks {
		switch t.Variant {
		case "hung":
			n.Disk.Hang()
		case "EIO":
			n.Disk.Fail(syscall.EIO)
		case "ENOSPC":
			n.Disk.Fail(syscall.ENOSPC)
		case "EROFS":
			n.Disk.Fail(syscall.EROFS)
		default:
			n.Disk.Slow(t.duration())
		}
	}
	t.hold(f)
	for _, n := range f.disks {
		n.repairDisk()
	}
}

func (t *task) crash() {
	defer t.disturb().end()
	t.together(t.targets(), func(n *node) {
		if !n.claim() {
			return
		}
		switch t.Variant {
		case "during a sync":
			t.crashDuringSync(n)
		case "during a commit":
			t.crashDuringCommit(n)
		case "new address":
			n.halt(t.anyHalt())
			n.moveTo(t.NewAddress())
		default:
			n.halt(t.Variant)
		}
		t.sleep(t.Lasts)
		n.release()
	})
}

// blackOut stops all replicas at once. The target returns at once, and the others after Step.Lasts.
func (t *task) blackOut() {
	defer t.disturb().end()
	first := t.target()
	t.together(t.nodes, func(n *node) {
		if !n.claim() {
			return
		}
		n.halt(t.Variant)
		if t.sleep(time.Second); n != first {
			t.sleep(t.Lasts)
		}
		n.release()
	})
}

// pause suspends replicas, as SIGSTOP, swapping or the migration of a virtual machine does.
func (t *task) pause() {
	t.together(t.targets(), func(n *node) {
		if !n.Running() || !n.claim() {
			return
		}
		// To the other replicas, a pause looks like a partition.
		f := t.impair([]*node{n}, "", simnet.Link{})
		pausedAt := t.Elapsed()
		n.setPaused(true)
		t.hold(f)
		n.setPaused(false)
		t.pauses = append(t.pauses, history.Pause{Replica: n.Name(), Start: pausedAt, End: t.Elapsed()})
		n.claimed = false
		// The replica may only now carry out a command that the operator has long given up on.
		if w := &t.configurations; w.lastCommand.After(f.began.Add(-requestTimeout)) {
			w.lastCommand = time.Now()
			t.sleep(requestTimeout)
		}
	})
}

// crashDuringSync kills a daemon between a write and its sync. Half of the time, the daemon is
// restarted first, so that the crash happens during startup.
func (t *task) crashDuringSync(n *node) {
	f := t.inject(&fault{disks: t.freeDisks(n)})
	defer f.end()
	if len(f.disks) == 0 {
		return
	}
	if chance(t.rand, 50) {
		n.halt("kill")
	}
	hung := n.Disk.HangAt(1 + t.rand.IntN(12))
	if !n.Running() {
		n.start()
	}
	t.block(func() {
		select {
		case <-hung:
		case <-time.After(5 * time.Second):
		}
	})
	n.halt(pick(t.rand, "kill", "power cut"))
	n.repairDisk()
}

// crashDuringCommit kills a daemon that has sent a write, but has had no chance to pass on what became of it. If
// the daemon leads, its successor does not know at first that the write is committed.
func (t *task) crashDuringCommit(n *node) {
	slow := t.impair([]*node{n}, "inbound", simnet.Link{Delay: 120 * time.Millisecond})
	t.spawn(func() { _ = n.write() })
	t.sleep(80 * time.Millisecond)
	mute := t.impair([]*node{n}, "outbound", simnet.Link{Down: true})
	t.sleep(150 * time.Millisecond)
	n.halt("kill")
	slow.end()
	mute.end()
	// The others must not keep waiting for the dead leader, or their reads would miss the start of the next term.
	for _, other := range t.except(n) {
		t.Net.ResetConnections(n.Machine, other.Machine)
	}
}

// crashLoop kills a replica again and again, as an OOM killer does. The other replicas must report it.
func (t *task) crashLoop() {
	n, began := t.target(), time.Now()
	healthy := t.converged() == nil
	if !n.claim() {
		return
	}
	f := t.disturb()
	defer f.end()
	defer func() { n.claimed = false }()
	for range 7 {
		n.halt("kill")
		n.start()
		t.sleep(2500 * time.Millisecond)
		n.checkExit()
	}
	t.observe()
	for _, witness := range t.members() {
		status, err := witness.status()
		reported := slices.ContainsFunc(status.Findings, func(f api.Finding) bool {
			return f.Kind == diag.Restarting
		})
		// A crash may cause the replica to be removed as a voter. It is then no longer a member,
		// and no report about it is expected.
		stays := t.removesSlowly() || len(t.voters())%2 == 1
		if err == nil && witness != n && healthy && stays && t.undisturbed(began, f) {
			t.verify(checkLoopReported, reported, "%s does not report that %s keeps restarting", witness, n)
		}
	}
}

// occupyPort starts a daemon while another program has one of its ports. The daemon must exit with an
// error that names the cause.
func (t *task) occupyPort() {
	n := t.target()
	if len(n.joinAddrs) == 0 || !n.claim() { // A replica without peers does not need all its ports.
		return
	}
	defer t.disturb().end()
	began := time.Now()
	n.halt("kill")
	n.portTaken = true
	n.Machine.PowerOn()
	squatter := n.Machine.NewProcess()
	_, err := squatter.Listen("tcp", ":"+t.Variant)
	t.Must(err)
	// Restart the daemon repeatedly, as a service manager would. The peers' RPCs reach each attempt
	// at different points.
	for range 8 {
		n.start()
		err := t.await(30*time.Second, func() error {
			if n.Running() {
				return fmt.Errorf("%s is still running although port %s is taken", n, t.Variant)
			}
			return nil
		})
		if !t.hadDiskFault(n, began) {
			t.must(checkFailedStarts, err)
		}
		if errors.Is(n.Err(), syscall.EADDRINUSE) || strings.Contains(fmt.Sprint(n.Err()), "in use") {
			n.exited = time.Now()
		}
		n.checkExit()
		n.halt("kill")
		t.sleep(spread(t.rand, 500*time.Millisecond))
	}
	squatter.Kill()
	n.portTaken = false
	n.release()
}

// loseVolume restarts a replica with an empty data path and its old command line.
func (t *task) loseVolume() {
	n := t.target()
	defer t.disturb().end()
	if t.Variant == "the others move first" {
		t.restartAll(t.except(n), true)
	}
	if !n.claim() {
		return
	}
	n.halt(t.anyHalt())
	t.lastAccident = time.Now()
	n.wipe()
	t.sleep(t.Lasts)
	n.release()
}

// restoreVolume restarts a replica on an old copy of its data path. A peer can recognize the copy
// only if it has seen the replica start after the copy was taken. The step therefore first makes
// sure that every peer has seen such a start.
func (t *task) restoreVolume() {
	defer t.operate()()
	n := t.target()
	if len(t.voters()) < 3 || t.converged() != nil || !n.claim() {
		return
	}
	defer t.disturb().end()
	n.halt("kill")
	image, id := n.CopyData(), n.inspection.ID
	n.release()
	t.sleep(t.Lasts)
	// Wait until the restarted daemon has called every other replica, which takes at most two
	// status periods.
	since := time.Now()
	t.sleep(5 * time.Second)
	seen := !slices.ContainsFunc(t.nodes, func(other *node) bool {
		return !other.upFor(since) || t.impaired(n, other, since) || t.hadDiskFault(other, since)
	})
	if !seen || t.converged() != nil || n.inspection.ID != id || !n.claim() {
		return
	}
	n.halt("kill")
	t.lastAccident = time.Now()
	n.RestoreData(image)
	n.isStale = true
	n.release()
	// Block the operator from adding replicas, because a new replica would not have seen the
	// restart.
	_ = t.await(time.Minute, func() error {
		if n.isStale && !n.retired {
			return errors.New("the copy has not been rejected")
		}
		return nil
	})
}

// flipBit damages a file of a stopped replica.
func (t *task) flipBit() {
	n := t.target()
	if !n.claim() {
		return
	}
	defer t.disturb().end()
	n.halt(t.anyHalt())
	var paths []string
	_ = filepath.WalkDir(filepath.Join(n.DataPath(), t.Variant), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			paths = append(paths, path)
		}
		return nil
	})
	if len(paths) > 0 {
		n.damaged = t.flipBitIn(pick(t.rand, paths...)) || n.damaged
	}
	n.release()
}

// flipBitIn flips a bit near data that is in use, and reports whether the file contains such data.
func (t *task) flipBitIn(path string) bool {
	const pageSize, pageHeader = 4096, 32
	content, err := os.ReadFile(path)
	t.Must(err)
	var used []int
	for offset, b := range content {
		if b != 0 {
			used = append(used, offset)
		}
	}
	if len(used) == 0 {
		return false
	}
	offset, bit := pick(t.rand, used...), t.rand.IntN(8)
	if len(content) > pageSize && chance(t.rand, 50) {
		offset = min(offset/pageSize*pageSize+t.rand.IntN(pageHeader), len(content)-1)
	}
	t.Logf("flip bit %d at offset %d of %s", bit, offset, path)
	content[offset] ^= 1 << bit
	t.Must(os.WriteFile(path, content, 0o600))
	return true
}

// reuseAddress gives the IP address of an absent replica to a machine of the other cluster. If the
// other cluster is not installed yet, its first machine gets the address. The absent replica comes
// back with a new address.
func (t *task) reuseAddress() {
	other := t.groups[(t.Step.Cluster+1)%len(t.groups)]
	absent := t.target()
	// An empty replica joins whichever cluster it finds at its -join addresses, and that is not a
	// bug.
	if other == t.group || len(t.members()) < len(t.nodes) || !absent.claim() {
		return
	}
	defer t.disturb().end()
	absent.halt(t.anyHalt())
	address := absent.Machine.Addr().String()
	absent.Machine.PowerOff()
	absent.moveTo(t.NewAddress())
	for _, n := range t.nodes {
		if slices.Contains(n.joinAddrs, address) {
			n.joinAddrs = t.joinAddresses()
		}
	}
	if !other.installed() {
		other.foundCluster(address)
	} else if heir := pick(t.rand, other.nodes...); heir.claim() {
		f := other.disturb()
		heir.halt(t.anyHalt())
		heir.moveTo(address)
		heir.release()
		f.end()
	}
	t.sleep(t.Lasts)
	absent.release()
}
