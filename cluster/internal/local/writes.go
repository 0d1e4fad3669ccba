package local

import (
	"math"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// maxWrites bounds the HTTP writes that a new view repeats. Older ones are forgotten at a rebuild.
	maxWrites = 4096
	// uncommitted is the index of a write that the registry may never apply.
	uncommitted = math.MaxUint64
)

// write is an HTTP write that a view's copy of the registry may lack.
type write struct {
	fsm.Change
	madeAt time.Time
	// index is a log index at which the registry includes the write.
	index uint64
	// applied is set once the write has been applied to a view.
	applied bool
	// knownIndex is the last index that precedes the write: the registry's when the request arrived, or the
	// one that the view had from the registry or the disk.
	knownIndex uint64
}

// isMissingFrom reports whether a new view with this base must repeat the write. An uncommitted write
// yields to any later change of its topic in the registry: the topic may have been deleted through
// another replica too, and created again.
func (w *write) isMissingFrom(base *fsm.State) bool {
	if w.index != uncommitted {
		return w.index > base.Index()
	}
	exists, _, _ := base.Size(w.Topic, "")
	return (!exists && w.Topic != fsm.AllTopics) || base.Modified(fsm.WatchKey{Topic: w.Topic}) <= w.knownIndex
}

// Stalled reports whether none of this replica's pending changes has been applied for as long as any
// write would wait. It does not block.
func (s *State) Stalled() bool { return s.stalled.Load() }

// ObserveRequest must be called for each HTTP write before it is queued or applied locally. A deletion takes
// effect on the sessions at once, or what they hold back could follow it into the log and undo it. The caller
// must call done when the write has its result.
func (s *State) ObserveRequest(c fsm.Change) (done func()) {
	if !s.Overlays() {
		return func() {}
	}
	r := &request{Change: c, arrivalIndex: s.cfg.Registry.Head().Index()}
	s.requests.add(r)
	if d, ok := DeletionOf(c); ok {
		s.cfg.Sessions.Delete(d)
	}
	return func() { s.requests.remove(r) }
}

// DeletionOf returns what a write deletes, and whether it is a deletion.
func DeletionOf(c fsm.Change) (fsm.Deletion, bool) {
	deletes := c.Kind == fsm.KindDeleteTopic || c.Kind == fsm.KindDeleteChannel
	return fsm.Deletion{Topic: c.Topic, Channel: c.Channel}, deletes
}

// WriteLocally applies an HTTP write that has not been committed to this replica's view, as an
// nsqlookupd would. The write lasts until the hand-over. WriteLocally may block while the view is built.
// The result is false for a kind of write that nsqlookupd does not have.
func (s *State) WriteLocally(c fsm.Change) bool {
	switch c.Kind {
	case fsm.KindCreateTopic, fsm.KindDeleteTopic, fsm.KindCreateChannel, fsm.KindDeleteChannel, fsm.KindTombstone:
	default:
		return false
	}
	s.stepping.Lock()
	defer s.stepping.Unlock()
	if !s.Alone() { // The sessions must be holding, or a REGISTER that is still queued would undo a deletion.
		s.goAlone()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view != nil {
		s.addWrite(c, uncommitted)
	}
	return s.view != nil
}

// ObserveLateCommit records that the registry has applied a write after all that was passed to WriteLocally.
func (s *State) ObserveLateCommit(c fsm.Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.writes, func(w write) bool { return w.index == uncommitted && w.Change == c }); i >= 0 {
		s.writes[i].index = s.cfg.Registry.Head().Index()
	}
}

// ObserveWrite makes the view, if there is one, show an HTTP write of this replica that has just been
// applied to the registry.
func (s *State) ObserveWrite(c fsm.Change) {
	if s.origin.Load() == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.origin.Load() != nil {
		s.addWrite(c, s.cfg.Registry.Head().Index())
	}
}

// addWrite records a write, and applies it to the view if there is one. The caller must hold s.mu.
func (s *State) addWrite(c fsm.Change, index uint64) {
	if len(s.writes) == maxWrites {
		s.writes = s.writes[1:]
	}
	s.writes = append(s.writes,
		write{Change: c, madeAt: time.Now(), index: index, knownIndex: s.requests.arrivalIndexOf(c)})
	if s.view != nil {
		s.applyNewWrites()
	}
}

// applyNewWrites applies the writes that no view has seen. The caller must hold s.mu.
func (s *State) applyNewWrites() {
	s.viewState()
	for i := range s.writes {
		w := &s.writes[i]
		if w.applied {
			continue
		}
		w.applied = true
		w.knownIndex = max(w.knownIndex, s.view.known.Index())
		s.view.write(w.Change, w.madeAt)
		if d, ok := DeletionOf(w.Change); ok { // The request may be seconds old.
			s.cfg.Sessions.MirrorSurvivors(d)
			s.viewState()
		}
	}
}

// repeatWrites applies to a new view the earlier writes that its base lacks. It leaves out tombstones,
// which the view inherits. The caller must hold s.mu.
func (s *State) repeatWrites() {
	for _, w := range s.writes {
		if w.applied && w.Kind != fsm.KindTombstone && w.isMissingFrom(s.view.base) {
			s.view.write(w.Change, w.madeAt)
		}
	}
}

// discardWrites forgets all writes, and returns how many of them were not committed. The caller must
// hold s.mu.
func (s *State) discardWrites() (lost int) {
	lost = len(slices.DeleteFunc(s.writes, func(w write) bool { return w.index != uncommitted }))
	s.writes = nil
	return lost
}
