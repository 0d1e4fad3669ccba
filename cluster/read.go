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

// Read returns this replica's newest committed state. If this replica has acknowledged changes to
// the topic but has not applied them yet, Read first waits up to 250 ms for those changes. An empty
// topic stands for all topics. Read returns api.ErrNotReady if this replica has not caught up since
// it started.
func (r *Replica) Read(ctx context.Context, topic string) (*fsm.State, error) {
	return r.reads.Read(ctx, topic)
}

// ReadFresh is like Read, but first waits until this replica has applied everything that a read at
// the given consistency level must see. ReadFresh blocks for a second at most, and returns
// api.ErrNoLeader or api.ErrNotConfirmed if it cannot get a read index in time.
//
// With Limits.Overlay, a local read also includes the uncommitted changes if the cluster commits
// nothing while the read waits for them.
func (r *Replica) ReadFresh(ctx context.Context, level consistency.Level, topic string) (*fsm.State, error) {
	if r.overlay == nil || level != consistency.Local {
		return r.reads.ReadFresh(ctx, level, topic)
	}
	if s := r.overlay.State(); s != nil {
		return s, nil
	}
	acked, before := r.journal.AckedFor(topic), r.registry.Head().Index()
	s, err := r.Read(ctx, topic)
	if err != nil || ctx.Err() != nil {
		return s, err
	}
	// If Read has timed out although other entries were committed meanwhile, the cluster has a quorum
	// and is only busy. The overlay would add to its load by copying the registry.
	if me, _ := s.Replica(r.data.ID); me.Last < acked && s.Index() == before {
		return cmp.Or(r.overlay.Start(), s), nil
	}
	return s, nil
}

// FreshAsOf returns the time up to which this replica is known to be current: it has applied every
// entry committed before that time. A state read after the call is at least that fresh. FreshAsOf
// returns the zero time if this replica has not caught up since it started. FreshAsOf does not
// block.
func (r *Replica) FreshAsOf() time.Time { return r.reads.FreshAsOf() }

// OverlayOutdated reports whether the overlay lacks committed entries. If it does, the asOf result
// replaces that of an earlier FreshAsOf for any overlay that is read after the call. OverlayOutdated does
// not block.
func (r *Replica) OverlayOutdated() (asOf time.Time, outdated bool) { return r.overlay.Outdated() }

// indexWait is how long Fingerprint waits for an index.
const indexWait = time.Second

// Fingerprint returns the registry's fingerprint at a log index, along with that index. Index 0
// means the newest entry. If the index is not applied within a second, the error is
// api.ErrNotReached. If the fingerprint has been discarded, the error is fsm.ErrIndexTooOld.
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

// Watch returns a Watcher for changes to parts of the registry. See fsm.Registry.Watch. Watch does
// not block.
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
		Connected:    func() bool { return space.Full() != nil || reader.ConnectedToLeader() },
		RegistryAsOf: reader.FreshAsOf,
	}
}
