package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// start identifies one run of a replica.
type start struct {
	at time.Time
	// took is how long beginStart's disk writes took. This duration is the first estimate of the
	// disk's speed.
	took        time.Duration
	incarnation uint64
	// starts is the history of starts, up to and including this one.
	starts storage.Starts
	// lastIndex is the last log index that was on disk at startup.
	lastIndex uint64
}

// beginStart durably records the number and the incarnation of this start.
func beginStart(data *storage.DataPath, stores *storage.Stores) (s start, err error) {
	began := time.Now()
	if s.incarnation, err = data.NextIncarnation(); err != nil {
		return s, storage.DataError(data.Dir, "%w", err)
	}
	if s.lastIndex, err = stores.LastIndex(); err != nil {
		return s, err
	}
	var written errgroup.Group // Do both writes concurrently, because some disks are slow.
	written.Go(func() error { return data.Update(func(me *storage.Identity) { me.Incarnation = s.incarnation }) })
	s.starts, err = data.CountStart()
	err = errors.Join(err, written.Wait(), data.RemoveLeftovers())
	s.at = time.Now()
	s.took = s.at.Sub(began)
	return s, err
}

// replaceIncarnation moves to a new incarnation when the registry records a higher incarnation for
// this replica. That happens if the identity file is older than the log, for example after the
// files were restored. replaceIncarnation returns an error if another process is using this
// replica's ID.
func (r *Replica) replaceIncarnation(known *fsm.IncarnationError) error {
	now := r.data.Identity().Incarnation
	if known.Known <= now {
		return nil // The batch was sent before the current incarnation began.
	}
	if here, _ := r.registry.Head().Replica(r.data.ID); here.Incarnation < known.Known &&
		!storage.CanFollow(now, known.Known) {
		r.log.Warn("the leader reported an impossible incarnation for this replica: resending the changes",
			"answer", known.Known, "incarnation", now)
		return nil
	}
	// The incarnation must be durable before any message carries it.
	next, err := storage.LaterIncarnation(known.Known, 1)
	if err != nil {
		return fmt.Errorf("data path %s: %w", r.data.Dir, err)
	}
	save := func() error { return r.data.Update(func(me *storage.Identity) { me.Incarnation = next }) }
	if err := r.disk.Persist(r.lifecycle.running, save); err != nil {
		return err
	}
	if !r.journal.Reopen(next) {
		return fmt.Errorf("another process runs under this replica's id %s (%w): stop one of the two, "+
			"and never copy a data path to a second replica", r.data.ID, known)
	}
	r.log.Warn("the registry has a higher incarnation for this replica: moving past it", "incarnation", next)
	r.gossip.UpdateSoon()
	return nil
}

// restartIfOvertaken starts a new incarnation if the registry turns out to be ahead of the journal. It first
// catches up, or the other replicas would take its data path for an outdated copy.
func (r *Replica) restartIfOvertaken(ctx context.Context) error {
	select {
	case <-r.local.Overtaken():
	case <-ctx.Done():
		return nil
	}
	r.log.Error("the cluster has changes from this process that it never sent, as after its virtual machine " +
		"was reverted: restarting as a new incarnation")
	for noticed := time.Now(); r.FreshAsOf().Before(noticed); {
		if !await.Sleep(ctx, r.cfg.RaftTimeout/10) {
			return nil
		}
	}
	r.membership.RequestRestart()
	return nil
}
