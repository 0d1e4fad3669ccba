package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// probeLimit is how long a test write may take before a stand-in serves. Until then, nsqds wait, and
	// they allow one second.
	probeLimit = 500 * time.Millisecond
	// slowOpen is the interval between test writes while Open is running. Together with probeLimit, it must
	// stay within that second too.
	slowOpen = 300 * time.Millisecond
	// readLimit is how long a stand-in waits for the stored registry before it serves without it.
	readLimit = 10 * time.Second
	// openRetry is the interval between attempts to start on an unusable disk.
	openRetry = 2 * time.Second
)

// OpenOrStandIn is like Open, but in overlay mode it waits for a disk that is full, has failed or
// hangs. Meanwhile it sends one stand-in to the channel: a Replica that serves nsqds and lookups from
// memory, and is never ready. The receiver must close the stand-in.
//
// Any other error ends the wait, such as a damaged data path or a missing permission. If ctx is canceled
// between attempts, the error is that of ctx.
func OpenOrStandIn(ctx context.Context, cfg Config, standIns chan<- *Replica) (*Replica, error) {
	if !cfg.overlays() || cfg.Validate() != nil {
		return Open(cfg)
	}
	w := &diskWait{cfg: cfg, standIns: standIns}
	address, listening := cfg.Listener.Addr().String(), true
	for {
		fault := w.probe(ctx)
		if fault == nil {
			var err error
			if !listening {
				if cfg.Listener, err = cfg.Host.Listen("tcp", address); err != nil {
					return nil, fmt.Errorf("listen for replicas on -cluster-address %s: %w", address, err)
				}
			}
			replica, err := w.open(ctx, cfg)
			if fault = w.faultOf(err); fault == nil || !errors.Is(err, ErrData) {
				return replica, err
			}
		}
		// A refused connection tells the other replicas at once that this one is down.
		_ = cfg.Listener.Close()
		listening = false
		if err := w.standIn(ctx, fault, w.readStored); err != nil {
			return nil, err
		}
		if w.pending == nil { // Otherwise the next probe does the waiting.
			await.Sleep(ctx, openRetry)
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
}

// diskWait is the state of one OpenOrStandIn. Only one goroutine uses it at a time.
type diskWait struct {
	cfg      Config
	standIns chan<- *Replica
	// serving is the stand-in, once it has been sent.
	serving *Replica
	// pending receives the result of a disk operation that has exceeded its time limit. No other one
	// starts before that, so that a hung disk holds only one goroutine.
	pending <-chan error
}

// within runs a disk operation, and returns storage.ErrDiskHangs if the operation has not ended within
// the limit or by the time that ctx is canceled.
func (w *diskWait) within(ctx context.Context, limit time.Duration, operation func() error) error {
	done := make(chan error, 1)
	go func(previous <-chan error) {
		var earlier error
		if previous != nil {
			earlier = <-previous
		}
		done <- errors.Join(operation(), earlier)
	}(w.pending)
	w.pending = done
	return w.finish(ctx, limit)
}

// finish waits for the pending operation, as described at within.
func (w *diskWait) finish(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	select {
	case err := <-w.pending:
		w.pending = nil
		return err
	case <-ctx.Done():
		return storage.ErrDiskHangs
	}
}

// probe returns the fault of the disk, or nil. It leaves all other errors for Open to explain.
func (w *diskWait) probe(ctx context.Context) error {
	if w.pending != nil {
		return w.faultOf(w.finish(ctx, probeLimit))
	}
	return w.faultOf(w.within(ctx, probeLimit, func() error {
		if err := os.MkdirAll(w.cfg.DataPath, 0o755); err != nil {
			return err
		}
		return storage.Probe(w.cfg.Host, w.cfg.DataPath)
	}))
}

// faultOf is like storage.FaultOf, but a read-only file system that has never held this replica is no
// fault. It is a wrong configuration, such as a container without a volume.
func (w *diskWait) faultOf(err error) error {
	if storage.IsReadOnly(err) {
		if _, err := os.Stat(filepath.Join(w.cfg.DataPath, storage.IdentityFile)); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	return storage.FaultOf(err)
}

// open calls Open, and starts a stand-in if the disk becomes unusable before Open returns. That stand-in
// cannot read the stored registry, because Open has locked it.
func (w *diskWait) open(ctx context.Context, cfg Config) (*Replica, error) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() {
		for await.Sleep(ctx, slowOpen) {
			if fault := w.probe(ctx); fault != nil && ctx.Err() == nil {
				// Ignore the error, because it is Open's result that counts.
				_ = w.standIn(ctx, fault, func(_ context.Context, fault error) (*standIn, error) {
					return blankStandIn(cfg, fault), nil
				})
			}
		}
	})
	return Open(cfg)
}

// readStored returns a stand-in with the stored registry, or a blank one if the disk cannot be read.
func (w *diskWait) readStored(ctx context.Context, fault error) (*standIn, error) {
	var stored *standIn
	reading := &diskWait{}
	err := reading.within(ctx, readLimit, func() (err error) {
		stored, err = readStandIn(w.cfg, fault)
		return err
	})
	if err == nil {
		return stored, nil
	}
	if storage.FaultOf(err) == nil {
		return nil, err
	}
	if reading.pending != nil {
		// The read holds the lock of the data path, so Open must wait for it.
		_ = w.within(ctx, 0, func() error { return <-reading.pending })
	}
	w.cfg.Logger.Warn("cannot read the stored registry; lookups list only this replica's own nsqds", "error", err)
	return blankStandIn(w.cfg, fault), nil
}

// standIn starts and sends the stand-in that the load function returns. If there is one already, standIn
// only updates the fault that it reports.
func (w *diskWait) standIn(
	ctx context.Context,
	fault error,
	load func(context.Context, error) (*standIn, error),
) error {
	if w.serving != nil {
		w.serving.stores.Space.Note(fault)
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s, err := load(ctx, fault)
	if err != nil {
		return err
	}
	r, err := s.open(w.cfg)
	if err != nil {
		return err
	}
	select {
	case w.standIns <- r:
		w.serving = r
		r.log.Error("cannot write to the data path: serving nsqds and lookups from memory until the disk works",
			"data_path", w.cfg.DataPath, "error", fault)
		return nil
	case <-ctx.Done():
		return errors.Join(ctx.Err(), r.Close())
	}
}
