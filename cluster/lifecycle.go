package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// closeWait bounds each of the other steps of Close.
	closeWait = 5 * time.Second
	// closeLimit bounds Close as a whole, because a disk that hangs may block any step.
	closeLimit = 20 * time.Second
)

// lifecycle holds what a replica needs to fail and to close.
type lifecycle struct {
	restoring   atomic.Bool               // while RestoreBackup runs
	lastUnready atomic.Pointer[time.Time] // when Ready last returned false after the start; nil for never

	acquired []func() error     // see atRelease
	stop     context.CancelFunc // ends the tasks
	tasks    *errgroup.Group
	failure  chan error // has room for one error; see Failed
	failOnce sync.Once
	failing  atomic.Bool // fail was called
	close    sync.Once
	closeErr error // the result of Close
}

// atRelease adds what release has to do. The last one comes first.
func (l *lifecycle) atRelease(f func() error) { l.acquired = append(l.acquired, f) }

// release frees everything that Open has acquired, even if Open has failed half-way.
func (l *lifecycle) release() error {
	var errs []error
	for _, f := range slices.Backward(l.acquired) {
		errs = append(errs, f())
	}
	return errors.Join(errs...)
}

// startTasks starts the goroutines that run until Close.
func (r *Replica) startTasks() error {
	ctx, stop := context.WithCancel(context.Background())
	r.lifecycle.stop = stop
	r.lifecycle.tasks, ctx = errgroup.WithContext(ctx)
	sender := journal.NewSender(r.journal, r.measures.Proposer(r.network.router), r.format, r.replaceIncarnation)
	for _, task := range []func(context.Context) error{
		r.membership.Form, // forms or joins a cluster
		r.runMigration,
		r.view.Gossip.KeepJoining,
		r.announcer.announceToMembers,
		r.announcer.announceFormat,
		r.network.book.SaveLoop,
		r.membership.Remember, // stores the gossip addresses of the others in the data path
		sender.Send,
		sender.Collect,
		r.sessions.WatchSilence, // of nsqds
		r.reads.WatchIsolation,  // disconnects the nsqds after too long without a leader
		r.overlay.Run,
		func(ctx context.Context) error { return r.network.leadership.Follow(ctx, r.network.raft) },
		func(ctx context.Context) error { return noteLeaders(ctx, r.view, r.measures.LeaderChanges) },
		r.network.notifier.run,
		r.network.succession.Run, // elects a new leader when the process of the old one has ended
		r.network.access.Run,     // elects a new leader when the old one accepts no new connections
		// gives elections on slow disks more time
		func(ctx context.Context) error { return r.network.elections.Run(ctx, r.network.leadership) },
		r.view.FailureDetector.Run,
		r.reads.LeaderIndex.Run,
		r.reads.LinearizableIndex.Run,
		r.reads.KeepFresh,
		r.disk.compactor.run,
		r.disk.full.run,
		func(ctx context.Context) error {
			return r.watcher.Run(ctx, func(ctx context.Context) { r.reporter.Look(ctx); r.Status(ctx) }, r.log)
		},
		func(ctx context.Context) error { return r.leader.ForgetUnused(ctx, r.journal) },
		r.leader.WatchOrphans,       // measures their ages, on every replica
		r.leader.CleanUpDeadServers, // likewise
		r.leader.Run,                // while this replica is the leader
	} {
		r.lifecycle.tasks.Go(func() error {
			err := task(ctx)
			if err != nil {
				r.fail(err)
			}
			return err
		})
	}
	r.lifecycle.tasks.Go(func() error {
		_ = r.network.calls.HTTP.Serve(r.network.calls)
		return nil
	})
	return nil
}

// Failed returns a channel that gets the error after which this replica cannot go on. The caller must then call Close.
func (r *Replica) Failed() <-chan error { return r.lifecycle.failure }

// fail reports the first error on Failed, and ignores further ones. It does not block.
func (r *Replica) fail(err error) {
	r.lifecycle.failOnce.Do(func() {
		r.lifecycle.failing.Store(true)
		r.lifecycle.failure <- err
	})
}

// Close stops the replica. It first waits, for 2 s at most, until the changes are committed that were answered OK, and
// transfers leadership. It blocks for 20 s at most. The sessions stay in the registry, and become orphans when the
// replica starts again or is lost. Further calls return the result of the first one.
func (r *Replica) Close() error {
	r.lifecycle.close.Do(func() { r.lifecycle.closeErr = runWithin(closeLimit, r.shutdown) })
	return r.lifecycle.closeErr
}

// runWithin returns the result of f, or an error after the limit. In that case f goes on in its goroutine.
func runWithin(limit time.Duration, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case err := <-done:
		return err
	case <-t.C:
		return fmt.Errorf("close replica: not done in %s", limit)
	}
}

// shutdown is Close without a time limit. It commits no changes and transfers no leadership if the cluster has removed
// or refused this replica.
func (r *Replica) shutdown() error {
	r.journal.Close()
	failedLeader := r.lifecycle.failing.Load() && r.view.Term().Own // it would only delay the election of another one
	if !r.view.Removed() && !r.view.Port.IsClosed() && !failedLeader {
		r.journal.Flush(r.log)
		r.leader.HandOver()
		r.leader.GiveUpSurplusVote()
	}
	r.lifecycle.stop()
	_ = r.network.calls.Close()
	_ = r.network.calls.HTTP.Close()
	// The connections end before the wait for the tasks, because a task may wait for a disk that hangs. A leader with
	// such a disk stays the leader as long as it sends heartbeats.
	_ = r.view.Transport.Close()
	r.view.Port.HangUp()
	late := runWithin(closeWait, func() error {
		_ = r.lifecycle.tasks.Wait() // fail has reported the error
		return nil
	})
	return errors.Join(late, r.lifecycle.release())
}

// replaceIncarnation begins a new incarnation if the registry knows a greater one than this replica's. That happens if
// the identity in the data path is older than the log, as after a restore of the files. It returns an error if another
// process uses this replica's id.
func (r *Replica) replaceIncarnation(known *fsm.IncarnationError) error {
	now := r.view.Data.Identity().Incarnation
	if known.Known <= now {
		return nil // the batch was sent before the present incarnation began
	}
	if here, _ := r.view.Registry.Head().Replica(r.view.Data.ID); here.Incarnation < known.Known &&
		!storage.CanFollow(now, known.Known) {
		r.log.Warn("the leader answered with an incarnation that this replica cannot have: sending the changes again",
			"answer", known.Known, "incarnation", now)
		return nil
	}
	// The incarnation is durable before any message has it.
	next, err := storage.LaterIncarnation(known.Known, 1)
	if err != nil {
		return fmt.Errorf("data path %s: %w", r.view.Data.Dir, err)
	}
	if err := r.view.Data.Update(func(me *storage.Identity) { me.Incarnation = next }); err != nil {
		return err
	}
	if !r.journal.Reopen(next) {
		return fmt.Errorf("another process runs under this replica's id %s (%w): stop one of the two, "+
			"and never copy a data path to a second replica", r.view.Data.ID, known)
	}
	r.log.Warn("the registry knows a greater incarnation of this replica: taking the next", "incarnation", next)
	r.view.Port.Go(r.view.Gossip.Update)
	return nil
}
