package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// start is what makes a start of a replica different from all others.
type start struct {
	at time.Time
	// took is how long the writes of beginStart took. It is the first estimate of the disk's speed.
	took        time.Duration
	incarnation uint64
	starts      storage.Starts // this one, and those that it descends from
	lastIndex   uint64         // the last one on disk
}

// beginStart makes the number and the incarnation of this start durable.
func beginStart(data *storage.DataPath, stores *storage.Stores) (s start, err error) {
	began := time.Now()
	if s.incarnation, err = data.NextIncarnation(); err != nil {
		return s, storage.DataError(data.Dir, "%w", err)
	}
	if s.lastIndex, err = stores.LastIndex(); err != nil {
		return s, err
	}
	var written errgroup.Group // both writes at the same time, because some disks are slow
	written.Go(func() error { return data.Update(func(me *storage.Identity) { me.Incarnation = s.incarnation }) })
	s.starts, err = data.CountStart()
	err = errors.Join(err, written.Wait(), data.RemoveLeftovers())
	s.at = time.Now()
	s.took = s.at.Sub(began)
	return s, err
}

// openJournal returns the journal of this start. Its first change opens the replica in the registry.
// Once that change is applied, so is everything that was committed before this start.
func openJournal(cfg Config, data *storage.DataPath, s start) (*journal.Journal, error) {
	j := journal.New(data.ID, s.incarnation)
	j.NoteCommit(2 * s.took) // A commit is two writes in sequence: the leader's, then a follower's.
	j.LateClose = journal.LateClose{After: cmp.Or(cfg.hooks.closeAge, journal.CloseAge), Paused: cfg.paused}
	_, err := j.Append(fsm.OpenReplica(data.Name), nil)
	return j, err
}

// replaceIncarnation begins a new incarnation if the registry knows a greater one than this replica's. That happens if
// the identity in the data path is older than the log, as after a restore of the files. It returns an error if another
// process uses this replica's id.
func (r *Replica) replaceIncarnation(known *fsm.IncarnationError) error {
	now := r.data.Identity().Incarnation
	if known.Known <= now {
		return nil // the batch was sent before the present incarnation began
	}
	if here, _ := r.registry.Head().Replica(r.data.ID); here.Incarnation < known.Known &&
		!storage.CanFollow(now, known.Known) {
		r.log.Warn("the leader answered with an incarnation that this replica cannot have: sending the changes again",
			"answer", known.Known, "incarnation", now)
		return nil
	}
	// The incarnation is durable before any message has it.
	next, err := storage.LaterIncarnation(known.Known, 1)
	if err != nil {
		return fmt.Errorf("data path %s: %w", r.data.Dir, err)
	}
	if err := r.data.Update(func(me *storage.Identity) { me.Incarnation = next }); err != nil {
		return err
	}
	if !r.journal.Reopen(next) {
		return fmt.Errorf("another process runs under this replica's id %s (%w): stop one of the two, "+
			"and never copy a data path to a second replica", r.data.ID, known)
	}
	r.log.Warn("the registry knows a greater incarnation of this replica: taking the next", "incarnation", next)
	r.gossip.UpdateSoon()
	return nil
}
