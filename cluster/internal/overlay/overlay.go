package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// After is how long a replica must be without a leader before its reads include pending
	// changes. A normal election takes less time than this.
	After = 2 * time.Second
	// period is the interval between checks for a leader.
	period = 100 * time.Millisecond
)

// Overlay builds states that include pending changes. It is safe for concurrent use. A nil Overlay
// is always off.
type Overlay struct {
	Log *slog.Logger
	// Replica is this replica's ID.
	Replica string
	Journal *journal.Journal
	// Registry is the replicated registry.
	Registry *fsm.Registry
	// Connected reports whether this replica can commit changes. It must not block.
	Connected func() bool
	// RegistryAsOf returns a time at which Registry contained every committed entry. It must not
	// block.
	RegistryAsOf func() time.Time

	on atomic.Bool
	// origin describes the state that the private registry is copied from. It is nil if there is no
	// copy.
	origin atomic.Pointer[origin]
	// leaderless is how long there has been no leader. Only Run's goroutine uses it.
	leaderless time.Duration

	// mu guards the following fields.
	mu     sync.Mutex
	layers layers
	// The until field is a change number: Overlay.end waits for that change to be applied. The
	// field is 0 while there is no leader.
	until uint64
	// rounds is 0 during the first of the two waits in Overlay.end, and 1 during the second.
	rounds int
}

// layers holds a committed state and the private registry that was copied from it.
type layers struct {
	committed *fsm.State
	// copied is the private registry. It is nil until a copy is needed.
	copied *fsm.Registry
	// next is the number of the first change that has not been applied to the private registry.
	next uint64
	// top is the latest state of the private registry.
	top *fsm.State
	// The both field combines top with the committed state; see fsm.State.Over.
	both *fsm.State
}

// origin identifies a committed state, and a time at which that state was up to date.
type origin struct {
	// index is 0 if the state has not been chosen yet.
	index uint64
	asOf  time.Time
}

// Outdated reports whether the private registry lacks committed entries, and if so, when it was last
// known to be up to date. The private registry receives no entries while the Overlay is ending.
// Outdated does not block.
func (o *Overlay) Outdated() (asOf time.Time, outdated bool) {
	if o == nil {
		return time.Time{}, false
	}
	from := o.origin.Load()
	if from == nil || from.index == o.Registry.Head().Index() {
		return time.Time{}, false
	}
	return from.asOf, true
}

// On reports whether reads include pending changes. It does not block.
func (o *Overlay) On() bool { return o != nil && o.on.Load() }

// Run turns the Overlay on after the replica has had no leader for two seconds (the constant
// After). It turns the Overlay off once there is a leader and every change that clients may have
// seen is committed. Run returns when ctx is canceled.
func (o *Overlay) Run(ctx context.Context) error {
	if o != nil {
		await.Tick(ctx, period, o.check)
	}
	return nil
}

// check runs once per tick. step is the time since the previous tick.
func (o *Overlay) check(step time.Duration) {
	connected := o.Connected()
	o.leaderless += step
	// A replica that is still waiting to join or to catch up has not lost its leader.
	if connected || o.Journal.Applied.Load() == 0 {
		o.leaderless = 0
	}
	switch {
	case connected && o.on.Load():
		o.end()
	case o.on.Load():
		o.renew()
	case o.leaderless >= After:
		o.Start()
	}
}

// Start turns the Overlay on and returns a state that includes the pending changes. The result is
// nil if the replica has not caught up since startup. Start may block while the registry is copied.
func (o *Overlay) Start() *fsm.State {
	if o == nil || o.Journal.Applied.Load() == 0 {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.state()
	if !o.on.Swap(true) {
		o.Log.Warn("changes are not being committed; reads now include this replica's pending changes",
			"changes", o.Journal.Length())
	}
	return s
}

// State returns the latest state including all pending changes, or nil if the Overlay is off. Like
// Start, State may block while the registry is copied.
func (o *Overlay) State() *fsm.State {
	if !o.On() {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.on.Load() {
		return nil
	}
	return o.state()
}

// renew rebuilds the copy if the replicated registry has advanced, as it does under a short-lived
// leader. The next read then does not have to wait for the rebuild.
func (o *Overlay) renew() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.until = 0
	o.rounds = 0
	if o.layers.copied != nil && o.layers.committed.Index() != o.Registry.Head().Index() {
		o.discardCopy()
	}
	o.state()
}

// The end method turns the Overlay off once every change that clients may have seen is committed.
// It waits twice: first until the journal's current backlog is applied, and then until the changes
// that were queued in the meantime are applied. The second wait is needed because the cluster may
// have dropped this replica's sessions. The changes that reopen those sessions are queued only
// during the first wait.
func (o *Overlay) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	newest := o.Journal.Newest()
	switch {
	case o.until == 0:
		o.until = newest
	case o.Journal.Applied.Load() < o.until:
	case o.rounds == 0:
		o.until = newest
		o.rounds = 1
	default:
		o.on.Store(false)
		o.discardCopy()
		o.until = 0
		o.rounds = 0
		o.Log.Info("pending changes are committed; reads use the replicated registry again")
	}
}

// state returns the registry with all pending changes applied. The caller must hold o.mu.
func (o *Overlay) state() *fsm.State {
	l := &o.layers
	if l.copied == nil && o.Journal.Length() == 0 {
		return o.Registry.State()
	}
	if l.copied == nil || !o.extend() {
		if err := o.rebuild(); err != nil {
			o.Log.Error("failed to apply pending changes; reads will not include them", "error", err)
			o.discardCopy()
			return o.Registry.State()
		}
	}
	if top := l.copied.State(); top != l.top {
		l.top = top
		l.both = top.Over(l.committed)
	}
	return l.both
}

// discardCopy releases the private registry. The caller must hold o.mu.
func (o *Overlay) discardCopy() {
	o.layers = layers{}
	o.origin.Store(nil)
}

// extend applies the journal's new changes to the copy. It returns false if some of those changes
// are no longer in the journal because they have been committed.
func (o *Overlay) extend() bool {
	entries, ok := o.Journal.Pending(o.layers.next)
	return ok && o.layers.apply(entries) == nil
}

var errOtherIncarnation = errors.New("the registry does not know this replica's current incarnation")

// rebuild copies the replicated registry, and applies all pending changes to the copy.
func (o *Overlay) rebuild() error {
	for {
		// Publish the time before choosing the state, so that Outdated misses no entry in between.
		asOf := o.RegistryAsOf()
		o.origin.Store(&origin{asOf: asOf})
		committed := o.Registry.State()
		o.origin.Store(&origin{index: committed.Index(), asOf: asOf})
		me, _ := committed.Replica(o.Replica)
		if !o.Journal.Owns(me.ID, me.Incarnation) {
			return errOtherIncarnation
		}
		entries, ok := o.Journal.Pending(me.Last + 1)
		if !ok {
			continue // The registry has advanced in the meantime.
		}
		copied, err := copyOf(committed)
		if err != nil {
			return err
		}
		o.layers = layers{committed: committed, copied: copied, next: me.Last + 1}
		return o.layers.apply(entries)
	}
}

// copyOf returns a new registry with the contents of s. The new registry uses the newest format, so
// that it accepts every kind of change.
func copyOf(s *fsm.State) (*fsm.Registry, error) {
	var snapshot bytes.Buffer
	if _, err := s.WriteTo(&snapshot); err != nil {
		return nil, err
	}
	r := fsm.New()
	if err := r.Restore(&snapshot); err != nil {
		return nil, err
	}
	_, err := r.Apply(s.Index()+1, fsm.EncodeCommands(fsm.RaiseFormat(fsm.MaxFormat)))
	return r, err
}

// apply applies entries of the journal to the copy.
func (l *layers) apply(entries [][]byte) error {
	for _, entry := range entries {
		outcome, err := l.copied.Apply(l.copied.Head().Index()+1, entry)
		if err == nil {
			err = outcome.Err
		}
		if err != nil {
			return fmt.Errorf("apply changes from %d on: %w", l.next, err)
		}
		l.next = outcome.Last + 1
	}
	return nil
}
