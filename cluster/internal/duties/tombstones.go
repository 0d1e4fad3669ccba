package duties

import (
	"context"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// tombstones records when this replica applied each tombstone. Every replica tracks these times, so
// that a new leader can clear a tombstone on time.
type tombstones struct {
	mu   sync.Mutex
	byID map[uint64]tombstone
	// woken is signaled when a tombstone is added.
	woken chan struct{}
}

type tombstone struct {
	fsm.Event
	seen time.Time
}

func newTombstones() *tombstones {
	return &tombstones{byID: make(map[uint64]tombstone), woken: make(chan struct{}, 1)}
}

// Observe adds or removes the tombstone of an event. It ignores events of other kinds, and does not block.
func (t *tombstones) Observe(e fsm.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch e.Kind {
	case fsm.TombstoneSet:
		t.byID[e.ID] = tombstone{e, time.Now()}
		t.wake()
	case fsm.TombstoneGone:
		delete(t.byID, e.ID)
	}
}

// Backdate records that a known tombstone was set before this replica applied it.
func (t *tombstones) Backdate(id uint64, since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if known, ok := t.byID[id]; ok {
		t.byID[id] = tombstone{known.Event, since}
		t.wake()
	}
}

// wake makes the leader look for expired tombstones. It does not block.
func (t *tombstones) wake() {
	await.Wake(t.woken)
}

// Restore replaces the recorded tombstones with the tombstones of a restored state. Tombstones that
// were already known keep their age.
func (t *tombstones) Restore(s *fsm.State) {
	t.mu.Lock()
	known := t.byID
	t.byID = make(map[uint64]tombstone)
	t.mu.Unlock()
	for e := range s.Tombstones {
		t.Observe(e)
		if old, ok := known[e.ID]; ok {
			t.mu.Lock()
			t.byID[e.ID] = old
			t.mu.Unlock()
		}
	}
}

// Seen returns when this replica applied the tombstone with the given ID, or the zero time if there
// is no such tombstone.
func (t *tombstones) Seen(id uint64) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[id].seen
}

// due returns the commands that clear expired tombstones, at most as many as fit into one log
// entry. The second result is when to call this method again, or the zero time if no tombstones
// remain.
func (t *tombstones) due(now time.Time, lifetime time.Duration) (changes []fsm.Change, next time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, known := range t.byID {
		end := known.seen.Add(lifetime)
		switch {
		case !end.After(now):
			if len(changes) < journal.MaxBatchChanges {
				changes = append(changes, fsm.ClearTombstone(known.Topic, known.Producer, id))
			}
			if next.IsZero() || now.Add(retryCommand).Before(next) {
				next = now.Add(retryCommand) // Retry in case the command is not committed.
			}
		case next.IsZero() || end.Before(next):
			next = end
		}
	}
	return changes, next
}

// retryCommand is how long to wait before a command that was not committed is tried again.
const retryCommand = 50 * time.Millisecond

// clearTombstones clears each tombstone when its lifetime expires. It runs until ctx is canceled.
func (l *Leader) clearTombstones(ctx context.Context) {
	l.Tombstones.clear(ctx, l.TombstoneLifetime, l.ProposeCommands)
}

// clear passes the commands for expired tombstones to the propose function, until ctx is canceled.
// That function returns false if the commands were not committed.
func (t *tombstones) clear(ctx context.Context, lifetime time.Duration, propose func(...fsm.Change) bool) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-t.woken:
		}
		changes, next := t.due(time.Now(), lifetime)
		// A full batch means that more tombstones may have expired.
		if len(changes) > 0 && propose(changes...) && len(changes) == journal.MaxBatchChanges {
			next = time.Now()
		}
		if !next.IsZero() {
			timer.Reset(time.Until(next))
		}
	}
}

// TombstoneSetAt returns when a tombstone was set that this replica has found on its disk or in the
// log that it missed. Only the wall clock can tell. At worst, a wrong clock ends the tombstone early,
// whereas a restarted nsqlookupd always forgets it.
func TombstoneSetAt(state *fsm.State, e fsm.Event) time.Time {
	now := time.Now()
	records := state.History(history.Filter{
		Kind:     history.Tombstoned,
		Topic:    e.Topic,
		Producer: e.Producer.String(),
		Limit:    1,
	})
	if len(records) == 0 {
		return now
	}
	return now.Add(-max(0, now.Sub(records[0].Time)))
}
