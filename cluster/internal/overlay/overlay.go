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
	// After is how long a replica has no leader before its reads include pending changes. An
	// ordinary election takes less.
	After = 2 * time.Second
	// period is the time between two looks for the leader.
	period = 100 * time.Millisecond
)

// Overlay makes the states that include pending changes. Its methods may be called from any goroutine. A nil Overlay is
// never on.
type Overlay struct {
	Log       *slog.Logger
	Replica   string // id of this replica
	Journal   *journal.Journal
	Registry  *fsm.Registry // the replicated one
	Connected func() bool   // reports whether changes of this replica can be committed. It must not block

	on         atomic.Bool
	leaderless time.Duration // only Run's goroutine uses it

	mu     sync.Mutex // guards the following fields
	layers layers
	until  uint64 // number of the change with which the present round ends; 0 while there is no leader
	rounds int    // that have ended, see end
}

// layers are a state of the log, and the registry that was made from it.
type layers struct {
	committed *fsm.State
	copied    *fsm.Registry // nil for none
	next      uint64        // number of the first change that it lacks
	top       *fsm.State    // the last state of copied
	both      *fsm.State    // top over committed
}

// On reports whether reads include pending changes. It does not block.
func (o *Overlay) On() bool { return o != nil && o.on.Load() }

// Run starts the Overlay when there has been no leader for After. It ends the Overlay when there is a leader and the
// log has all that reads have shown. It runs until the context ends.
func (o *Overlay) Run(ctx context.Context) error {
	if o != nil {
		await.Tick(ctx, period, o.check)
	}
	return nil
}

// check looks for the leader. step is the time since the last look.
func (o *Overlay) check(step time.Duration) {
	connected := o.Connected()
	if o.leaderless += step; connected {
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

// Start makes reads include pending changes from now on, and returns such a state. It returns nil
// if this replica has not caught up since its start. It may block for as long as it takes to copy
// the registry.
func (o *Overlay) Start() *fsm.State {
	if o == nil || o.Journal.Applied.Load() == 0 {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.state()
	if !o.on.Swap(true) {
		o.Log.Warn("no majority commits the changes of this replica: its reads include them meanwhile",
			"changes", o.Journal.Length())
	}
	return s
}

// State returns the newest state with all pending changes, or nil if the Overlay is not on. It may block as Start does.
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

// renew makes the copy again if a leader was there for a moment and the log has grown. It does so before the next read,
// which would otherwise wait for it.
func (o *Overlay) renew() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.until, o.rounds = 0, 0
	if o.layers.copied != nil && o.layers.committed.Index() != o.Registry.Head().Index() {
		o.layers = layers{}
	}
	o.state()
}

// end turns the Overlay off when the log has all changes that reads may have shown. That takes two rounds, because the
// cluster may have dropped sessions of this replica meanwhile. They are opened again while the first round is applied.
func (o *Overlay) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	newest := o.Journal.Newest()
	switch {
	case o.until == 0:
		o.until = newest
	case o.Journal.Applied.Load() < o.until:
	case o.rounds == 0:
		o.until, o.rounds = newest, 1
	default:
		o.on.Store(false)
		o.layers, o.until, o.rounds = layers{}, 0, 0
		o.Log.Info("a majority has committed the changes of this replica: its reads come from the log again")
	}
}

// state returns the registry with all pending changes. The caller holds the lock.
func (o *Overlay) state() *fsm.State {
	l := &o.layers
	if l.copied == nil && o.Journal.Length() == 0 {
		return o.Registry.State()
	}
	if l.copied == nil || !o.extend() {
		if err := o.rebuild(); err != nil {
			o.Log.Error("cannot add pending changes to the registry: reads lack them", "error", err)
			o.layers = layers{}
			return o.Registry.State()
		}
	}
	if top := l.copied.State(); top != l.top {
		l.top, l.both = top, top.Over(l.committed)
	}
	return l.both
}

// extend applies to the copy what is new in the journal. It returns false if something new has left
// the journal already, because the log has it.
func (o *Overlay) extend() bool {
	entries, ok := o.Journal.Pending(o.layers.next)
	return ok && o.layers.apply(entries) == nil
}

var errOtherIncarnation = errors.New("the registry does not know this start of the replica")

// rebuild copies the replicated registry, and applies all pending changes to the copy.
func (o *Overlay) rebuild() error {
	for {
		committed := o.Registry.State()
		me, _ := committed.Replica(o.Replica)
		if !o.Journal.Owns(me.ID, me.Incarnation) {
			return errOtherIncarnation
		}
		entries, ok := o.Journal.Pending(me.Last + 1)
		if !ok {
			continue // the registry has applied more since
		}
		copied, err := copyOf(committed)
		if err != nil {
			return err
		}
		o.layers = layers{committed: committed, copied: copied, next: me.Last + 1}
		return o.layers.apply(entries)
	}
}

// copyOf returns a registry with the contents of a state, which takes all kinds of changes.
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
