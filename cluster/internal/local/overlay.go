package local

import (
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Replication tells an Overlay how replication is doing. Its methods must not block.
type Replication interface {
	// ConnectedToLeader reports whether this replica has a leader and a usable disk.
	ConnectedToLeader() bool
	// FreshAsOf returns a time at which the registry contained every committed entry, or the zero time.
	FreshAsOf() time.Time
}

// StoredEntry is an entry of the log on disk.
type StoredEntry struct {
	Index uint64
	// Millis is when the leader wrote the entry; see fsm.Registry.ApplyAt.
	Millis int64
	Data   []byte
}

// Config holds the settings and dependencies of an Overlay.
type Config struct {
	// ID and Name identify this replica.
	ID, Name string
	// Grace is how long an nsqd stays listed without being confirmed.
	Grace             time.Duration
	TombstoneLifetime time.Duration
	// LossDelay is how long a new leader needs to declare the dead replicas lost. Until then, their
	// sessions look live.
	LossDelay time.Duration

	Journal     *journal.Journal
	Sessions    *Sessions
	Registry    *fsm.Registry
	Replication Replication
	// Stored yields the entries after an index that were on disk at the start. Raft applies them only
	// once it learns that they are committed.
	Stored func(after uint64) iter.Seq[StoredEntry]
	// TombstoneSince returns when the lifetime of a state's tombstone began.
	TombstoneSince func(*fsm.State, fsm.Event) time.Time
	Log            *slog.Logger
}

// Overlay serves local reads from what this replica knows first-hand. It is safe for concurrent use.
// The methods that report its condition may be called on a nil Overlay, which is always replicating.
type Overlay struct {
	cfg Config

	// phase is written while both stepping and mu are held.
	phase atomic.Uint32
	// stalled is the result of Stalled.
	stalled atomic.Bool
	// origin describes the state that the view is copied from. It is nil if there is no view.
	origin atomic.Pointer[origin]

	requests requests

	// stepping serializes the transitions between phases, and guards progress. It is locked before mu.
	stepping await.Mutex
	progress progress

	// mu guards the following fields.
	mu sync.Mutex
	// view is nil in the replicating phase.
	view   *view
	doubts doubts
	// writes holds the HTTP writes that a new view must repeat.
	writes []write
}

// origin identifies a committed state, and a time at which that state was up to date.
type origin struct {
	// index is 0 if the state has not been chosen yet.
	index uint64
	asOf  time.Time
}

// New returns an Overlay in the replicating phase. The caller must run Run.
func New(cfg Config) *Overlay {
	return &Overlay{cfg: cfg, doubts: doubts{cfg: &cfg, nsqds: make(map[fsm.ProducerKey]*nsqdDoubts)}}
}

func (o *Overlay) current() phase {
	if o == nil {
		return replicating
	}
	return phase(o.phase.Load())
}

// On reports whether reads use the view. It does not block.
func (o *Overlay) On() bool { return o.current() != replicating }

// Alone reports whether this replica is unable to commit. It does not block.
func (o *Overlay) Alone() bool { return o.current() == alone }

// Impaired reports whether clients must not wait for the leader, because the replica is on the view or
// may be about to switch to it. It does not block.
func (o *Overlay) Impaired() bool {
	return o != nil && (o.On() || o.cfg.Journal.Overdue() || !o.isFresh(maxLag))
}

// isFresh reports whether the replica has a leader and a usable disk, and its registry is at most
// maxAge behind.
func (o *Overlay) isFresh(maxAge time.Duration) bool {
	return o.cfg.Replication.ConnectedToLeader() && time.Since(o.cfg.Replication.FreshAsOf()) <= maxAge
}

// Starting reports whether reads use a view that was built before the replica had caught up. It does
// not block.
func (o *Overlay) Starting() bool {
	asOf, outdated := o.Outdated()
	return outdated && asOf.IsZero()
}

// Outdated reports whether the view lacks committed entries, and if so, when it was last known to be
// up to date. Outdated does not block.
func (o *Overlay) Outdated() (asOf time.Time, outdated bool) {
	if o == nil {
		return time.Time{}, false
	}
	from := o.origin.Load()
	if from == nil || from.index == o.cfg.Registry.Head().Index() {
		return time.Time{}, false
	}
	return from.asOf, true
}
