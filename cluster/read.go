package cluster

import (
	"cmp"
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/overlay"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// Read returns the newest committed state of the registry here. It waits, for 250 ms at most, until
// the changes of a topic are applied for which clients of this replica were answered OK. With "" it
// waits for those of all topics. It returns api.ErrNotReady if this replica has not caught up since
// its start.
func (r *Replica) Read(ctx context.Context, topic string) (*fsm.State, error) {
	return r.reads.Read(ctx, topic)
}

// ReadFresh waits until this replica has applied everything that a read must include at the given level, and returns
// the newest state. topic is "" for a read of several topics. It blocks for a second at most. It returns
// api.ErrNoLeader or api.ErrNotConfirmed if it cannot find out in time what to wait for.
//
// With Limits.Overlay, a state of the level local also has changes that no majority has committed in time. These are
// the changes that this replica has answered OK.
func (r *Replica) ReadFresh(ctx context.Context, level consistency.Level, topic string) (*fsm.State, error) {
	if r.overlay == nil || level != consistency.Local {
		return r.reads.ReadFresh(ctx, level, topic)
	}
	if s := r.overlay.State(); s != nil {
		return s, nil
	}
	acked := r.journal.AckedFor(topic)
	s, err := r.Read(ctx, topic)
	if err != nil || ctx.Err() != nil {
		return s, err
	}
	if me, _ := s.Replica(r.data.ID); me.Last < acked { // it has waited in vain
		return cmp.Or(r.overlay.Start(), s), nil
	}
	return s, nil
}

// FreshAsOf returns the time as of which this replica is fresh: it has applied everything that was committed by then.
// What is read from the registry after the call is at least as fresh. FreshAsOf returns the zero time if the replica
// has not caught up since its start. It does not block.
func (r *Replica) FreshAsOf() time.Time { return r.reads.FreshAsOf() }

// indexWait is how long Fingerprint waits for an index.
const indexWait = time.Second

// Fingerprint returns the fingerprint that the registry had after all entries up to index, and that index. For index 0
// it uses the newest entry. It blocks for a second at most if the index is not applied yet, and then returns
// api.ErrNotReached. It returns fsm.ErrIndexTooOld if the fingerprint is forgotten.
func (r *Replica) Fingerprint(ctx context.Context, index uint64) (at uint64, fp fsm.Fingerprint, err error) {
	if index == 0 {
		s := r.registry.Head()
		return s.Index(), s.Fingerprint(), nil
	}
	if r.local.appliedIndex() < index {
		ctx, cancel := context.WithTimeout(ctx, indexWait)
		defer cancel()
		if r.applied.Wait(ctx, index) != nil {
			return 0, fsm.Fingerprint{}, api.ErrNotReached
		}
	}
	fp, err = r.registry.FingerprintAt(index)
	return index, fp, err
}

// Watch returns a Watcher for changes of parts of the registry; see fsm.Registry.Watch. It does not block.
func (r *Replica) Watch(keys ...fsm.WatchKey) *fsm.Watcher { return r.registry.Watch(keys...) }

// newOverlay returns nil unless cfg enables the overlay.
func newOverlay(
	cfg Config,
	id string,
	j *journal.Journal,
	registry *fsm.Registry,
	space *storage.Space,
	reader *reads.Reads,
) *overlay.Overlay {
	if !cfg.Limits.Overlay {
		return nil
	}
	return &overlay.Overlay{
		Log:      cfg.Logger,
		Replica:  id,
		Journal:  j,
		Registry: registry,
		// A full disk is not a loss of quorum, so it must not turn the overlay on.
		Connected: func() bool { return space.Full() != nil || reader.ConnectedToLeader() },
	}
}
