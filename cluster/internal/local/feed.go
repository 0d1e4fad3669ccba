package local

import (
	"sync"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// Feed carries what this replica knows first-hand to a private registry, as the journal of an
// incarnation that only that registry knows. A Feed is safe for concurrent use, and never blocks.
type Feed struct {
	mu     sync.Mutex
	header fsm.Header
	// changes holds the encoded changes of the next entry, and count is their number.
	changes  []byte
	count    int
	entries  [][]byte
	removals []Removal
}

// Removal reports that an nsqd is listed in fewer places than before: it has unregistered a name, has
// become inactive, or has closed its connection.
type Removal struct {
	Producer fsm.ProducerKey
	// Closed is set if the nsqd has closed its connection.
	Closed bool
}

// NewFeed returns a feed whose first change opens the given incarnation of a replica.
func NewFeed(id, replicaName string, incarnation uint64) *Feed {
	f := &Feed{header: fsm.Header{Replica: id, Incarnation: incarnation, First: 1}}
	f.Add(fsm.OpenReplica(replicaName))
	return f
}

// Add appends a valid change and returns its number.
func (f *Feed) Add(c fsm.Change) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	number := f.header.First + uint64(f.count)
	f.changes = fsm.AppendChange(f.changes, &c)
	if f.count++; f.count == journal.MaxBatchChanges || len(f.changes) > journal.MaxBatchBytes {
		f.seal()
	}
	return number
}

// seal turns the collected changes into an entry. The caller must hold f.mu.
func (f *Feed) seal() {
	f.entries = append(f.entries, f.header.AppendEntry(nil, f.count, f.changes))
	f.header.First += uint64(f.count)
	f.changes = f.changes[:0]
	f.count = 0
}

// Take returns the entries that have not been taken yet, and the removals among them.
func (f *Feed) Take() (entries [][]byte, removals []Removal) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count > 0 {
		f.seal()
	}
	entries, removals = f.entries, f.removals
	f.entries, f.removals = nil, nil
	return entries, removals
}

// Owns reports whether a session was opened through this feed.
func (f *Feed) Owns(session fsm.SessionKey) bool {
	return session.Replica == f.header.Replica && session.Incarnation == f.header.Incarnation
}

// noteRemoval records the removal that a change of an nsqd's session implies, if any. First-hand knowledge that
// an nsqd is gone outranks all second-hand knowledge, so it also drops the nsqd's orphans.
func (f *Feed) noteRemoval(info fsm.ProducerInfo, c fsm.Change) {
	closed := c.Kind == fsm.KindCloseSession
	if closed || (c.Kind == fsm.KindSetActive && !c.Active) {
		Unlist(info, f.Add)
	} else if c.Kind != fsm.KindUnregister {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.removals = append(f.removals, Removal{Producer: info.Producer(), Closed: closed})
}

// Mirror writes the present state of all sessions to f, and from then on their changes. It replaces the
// previous feed.
func (ss *Sessions) Mirror(f *Feed) {
	previous := ss.stage.Load()
	ss.stage.Store(&stage{phase: previous.phase, lastQueued: previous.lastQueued, feed: f})
	ss.mu.Lock()
	for c := range ss.durable.creations(fsm.AllTopics) {
		f.Add(c)
	}
	ss.mu.Unlock()
	if previous.feed == nil {
		for _, s := range ss.ended() {
			s.mu.Lock()
			if s.detached { // Reads have listed its pending names so far.
				s.mirror(new(fsm.Detach(0)))
			} else {
				f.noteRemoval(s.info, fsm.CloseSession(s.number))
			}
			s.mu.Unlock()
		}
	}
	ss.mirrorAll()
}

// dropFeed enters the phase replicating.
func (ss *Sessions) dropFeed() {
	ss.stage.Store(&stage{})
	ss.mirrorAll() // The sessions must let go of the feed.
}

func (ss *Sessions) mirrorAll() {
	for _, s := range ss.All() {
		s.mu.Lock()
		if !s.closed {
			s.mirror(nil)
		}
		s.mu.Unlock()
	}
}

// MirrorSurvivors writes to the feed again the names that a deletion covers, but that have been registered
// since Delete. The private registry loses them if it applies the deletion late.
func (ss *Sessions) MirrorSurvivors(d fsm.Deletion) {
	f := ss.stage.Load().feed
	if f == nil {
		return
	}
	ss.mu.Lock()
	for c := range ss.durable.creations(d.Topic) {
		f.Add(c)
	}
	ss.mu.Unlock()
	for _, s := range ss.affectedBy(d) {
		s.mu.Lock()
		for n := range s.names.coveredBy(d) {
			if !s.closed && !s.deleted[n] && !s.deleted[name{topic: n.topic}] {
				s.mirror(new(fsm.Register(0, n.topic, n.channel)))
			}
		}
		s.mu.Unlock()
	}
}

// mirror passes a change, which may be nil, to the current feed. If that feed does not have the session
// yet, mirror first writes the session's present state. The caller must hold s.mu.
func (s *Session) mirror(c *fsm.Change) {
	f := s.sessions.stage.Load().feed
	if f != s.feed {
		s.feed = f
		s.introduce()
	}
	if f != nil && c != nil {
		s.addToFeed(*c)
	}
}

// introduce opens the session in its feed, if it has one. The caller must hold s.mu.
func (s *Session) introduce() {
	if s.feed == nil {
		return
	}
	s.feedNumber = s.feed.Add(fsm.OpenSession(s.info))
	// The private registry starts as a copy, in which the nsqd's other sessions may still have these names.
	for _, n := range s.unregistered {
		if !s.names.contains(n) {
			s.addToFeed(fsm.Unregister(0, n.topic, n.channel))
		}
	}
	for c := range s.present {
		s.addToFeed(c)
	}
}

func (s *Session) addToFeed(c fsm.Change) {
	c.Session = s.feedNumber
	s.feed.Add(c)
	s.feed.noteRemoval(s.info, c)
}

// Unlist drops all orphans of an nsqd, by adding a session that settles and then closes at once.
// appendChange must append a change to a journal or a Feed, and return the change's number.
func Unlist(info fsm.ProducerInfo, appendChange func(fsm.Change) uint64) {
	session := appendChange(fsm.OpenSession(info))
	appendChange(fsm.Settle(session))
	appendChange(fsm.CloseSession(session))
}
