package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform/pause"
)

const (
	// probeLimit is how long a test write may take before the disk counts as hung. Until then, nsqds wait,
	// and they allow one second.
	probeLimit = 500 * time.Millisecond
	// probeGap is the interval between test writes while the replica is being opened, and how long clients
	// wait for the stored registry. Together with probeLimit, it must stay within that second too.
	probeGap = 300 * time.Millisecond
	// standaloneLimit is how long clients wait for a standalone replica to become ready. After that they
	// are served anyway, so that the status can report the problem.
	standaloneLimit = 5 * time.Second
	// openRetry is the interval between attempts to start on an unusable disk.
	openRetry = 2 * time.Second
)

// Attach opens the data path, starts Raft and adds both to the Node. It may block for seconds, because it reads
// the whole log and the newest snapshot. Each attempt calls openNetwork, which may block too.
//
// Attach waits for a disk that is full, has failed or hangs, while the Node serves its own
// nsqds and the stored registry. To the other replicas, this one is down meanwhile. Only what an operator must
// fix ends the wait. An error that wraps ErrData describes what is wrong with the data path.
//
// If ctx is canceled, Attach returns its error, and leaves an attempt in progress to Close.
func (n *Node) Attach(ctx context.Context, openNetwork func() (Network, error)) (*Replica, error) {
	ctx, end := context.WithCancelCause(ctx)
	w := &diskWait{Node: n, network: openNetwork, end: end}
	go func() { end(w.run(ctx)) }()
	<-ctx.Done()
	if err := context.Cause(ctx); !errors.Is(err, errAttached) {
		return nil, err
	}
	return n.replica.Load(), nil
}

var errAttached = errors.New("attached")

// AwaitServing blocks for as long as clients are better off waiting in the kernel's backlog. Scripts written for
// nsqlookupd expect a standalone replica to work as soon as /ping responds, so they wait until it is ready.
func (n *Node) AwaitServing(ctx context.Context) {
	if cfg := &n.settings; len(cfg.Gossip.Join) > 0 || cfg.BootstrapExpect != 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, probeLimit+probeGap)
		defer cancel()
	}
	n.awaitStart(ctx)
	if r := n.replica.Load(); r != nil {
		ctx, cancel := context.WithTimeout(ctx, standaloneLimit)
		defer cancel()
		r.awaitStandalone(ctx)
	}
}

// diskWait is the state of one Attach.
type diskWait struct {
	*Node
	network func() (Network, error)
	end     context.CancelCauseFunc
	// firstStart is true if the data path has never been used.
	firstStart bool
	// storedID is the ID of the cluster member that the data path was seen to hold, or nil.
	storedID atomic.Pointer[string]
	// reading is held while the stored registry is read or the replica is opened. Each locks the data path.
	reading await.Mutex
	// reported runs once, at the first fault.
	reported sync.Once
}

// run returns errAttached, or the reason for giving up. It blocks for as long as the disk hangs.
func (w *diskWait) run(ctx context.Context) error {
	for first := true; ctx.Err() == nil; first = false {
		fault := w.probe(first)
		if fault == nil {
			err := w.open(ctx)
			if fault = w.faultOf(err); fault == nil {
				return cmp.Or(err, errAttached)
			}
		}
		w.report(fault)
		await.Sleep(ctx, openRetry)
	}
	return ctx.Err()
}

// probe returns the fault of the disk, or nil, and reports a hang meanwhile. It leaves all other errors for the
// opening to explain.
func (w *diskWait) probe(first bool) error {
	cfg := &w.settings
	reportHang := func() { w.report(storage.ErrDiskHangs) }
	stop := pause.AfterFunc(probeLimit, reportHang)
	defer stop()
	if first {
		_, err := os.Stat(filepath.Join(cfg.DataPath, storage.IdentityFile))
		w.firstStart = errors.Is(err, fs.ErrNotExist) && !cfg.Reopened
	}
	if fault := w.checkIdentity(); fault != nil {
		return fault
	}
	if w.firstStart { // There is nothing to serve yet, and a slow disk must not cost the first writes.
		stop()
		defer pause.AfterFunc(standaloneLimit, reportHang)()
	}
	if err := os.MkdirAll(cfg.DataPath, 0o755); err != nil {
		return w.faultOf(err)
	}
	return w.faultOf(storage.Probe(cfg.Host, cfg.DataPath))
}

// checkIdentity returns a fault if the replica's files have gone since Attach began. Otherwise a replica whose
// volume is unmounted for a repair would start anew on the bare mount point.
func (w *diskWait) checkIdentity() error {
	if w.firstStart {
		return nil
	}
	return storage.CheckIdentity(w.settings.DataPath, *cmp.Or(w.storedID.Load(), new(string)))
}

// faultOf is like storage.FaultOf, but a read-only file system that has never held this replica is no
// fault. It is a wrong configuration, such as a container without a volume.
func (w *diskWait) faultOf(err error) error {
	if w.firstStart && storage.IsReadOnly(err) {
		return nil
	}
	return storage.FaultOf(err)
}

// open makes one attempt, and probes the disk meanwhile, because only that tells a hang from a large log.
func (w *diskWait) open(ctx context.Context) (err error) {
	cfg := w.settings
	w.reading.Lock()
	defer w.reading.Unlock()
	probing, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for await.Sleep(probing, probeGap) {
			w.report(w.probe(false))
		}
	}()
	w.opening.Lock()
	defer w.opening.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if cfg.Network, err = w.network(); err != nil {
		return err
	}
	if err := cfg.Validate(); err != nil {
		return errors.Join(fmt.Errorf("configure replica: %w", err), cfg.Listener.Close())
	}
	if fault := w.checkIdentity(); fault != nil { // Seconds may have passed since the probe.
		return errors.Join(fault, cfg.Listener.Close())
	}
	return w.Node.open(cfg)
}

// report records a fault, unless it is nil. At the first one, the Node begins to serve what it knows.
func (w *diskWait) report(fault error) {
	if fault == nil || w.replica.Load() != nil {
		return
	}
	w.startFault.Store(&fault)
	w.reported.Do(func() {
		w.log.Error("cannot write to the data path: serving nsqds and lookups from memory until the disk works",
			"data_path", w.settings.DataPath, "error", fault)
		time.AfterFunc(probeGap, w.startServing)
		go w.serveStored()
	})
}

// serveStored switches to the view, and adds the stored registry to it if that can be read.
func (w *diskWait) serveStored() {
	defer w.startServing()
	w.local.ServeStored(nil)
	w.reading.Lock()
	defer w.reading.Unlock()
	if w.replica.Load() != nil || w.tasks.running.Err() != nil {
		return
	}
	me, stored, err := readStored(w.settings)
	if me.Cluster != "" && me.Phase != storage.Leaving { // Opening gives a replica that is leaving a new ID.
		w.storedID.Store(&me.ID)
	}
	switch {
	case storage.FaultOf(err) != nil:
		w.log.Warn("cannot read the stored registry; lookups list only this replica's own nsqds", "error", err)
	case err != nil:
		w.end(err)
	case stored != nil:
		w.storedCluster.Store(&me.Cluster)
		w.journal.Identify(me.ID, me.Name, 0)
		if err := w.connectStoredPeers(stored); err != nil {
			w.log.Warn("cannot call the other replicas; /channels may list deleted channels", "error", err)
		}
		w.local.ServeStored(stored)
	}
}

// standalonePoll is how often awaitStandalone checks whether the replica is ready.
const standalonePoll = 2 * time.Millisecond

// awaitStandalone blocks until a replica that is the only member of its cluster is ready, or until
// ctx is done. awaitStandalone returns immediately if readiness depends on other replicas, or on a
// disk that is full.
//
// Raft waits for a heartbeat timeout before its first election, but a sole server will never
// receive a heartbeat. awaitStandalone therefore starts the election immediately.
func (r *Replica) awaitStandalone(ctx context.Context) {
	identity := r.data.Identity()
	if len(seeds(r.cfg, r.data)) > 0 || identity.Expects(r.cfg.BootstrapExpect) != 1 || r.cfg.Reader {
		return
	}
	elected := false
	for len(r.servers.All()) <= 1 && !r.self.left.Load() && r.stores.Space.Fault() == nil {
		if ready, _ := r.Ready(); ready || r.raft.State() == raft.Shutdown {
			return
		}
		if !elected && r.servers.SoleServer() && r.raft.State() == raft.Follower {
			elected = true
			// Call Elect in the background, because it blocks while Raft waits for the disk. If
			// Elect fails, Raft's own timeout starts the election.
			r.lifecycle.background.Go(func() { _ = r.transport.Elect() })
		}
		if !await.Sleep(ctx, standalonePoll) {
			return
		}
	}
}
