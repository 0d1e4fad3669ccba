package fsm

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/tidwall/btree"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// Registry is the replicated state machine. Only one goroutine at a time may call Apply, ApplyAt and Restore. Any
// goroutine may call the other methods at any time.
//
// The contents of a State are immutable, because entries modify copies. A State is made when it is read, so entries
// copy nothing while there are no reads.
type Registry struct {
	head         atomic.Pointer[Head]  // after the last entry
	latest       atomic.Pointer[State] // the State made last
	asked        atomic.Int32          // how many of the next entries make a State themselves
	fingerprints ring[Fingerprint]     // after each entry
	modified     ring[string]          // names of the topics that entries have modified
	watchers     watchers

	mu      sync.Mutex // held while an entry is applied or a State is made; guards the following fields
	visible uint64     // index of the latest State; values made after it are not shared with readers
	elements

	// These fields are about the entry being applied.
	index   uint64
	entry   entry    // decoded; its memory is reused
	touched []string // topics created, modified or deleted
	notes   notes    // for the history
	outcome *Outcome
	hash    hasher
	keptNames
}

// elements are what the entries have made.
type elements struct {
	format    uint64 // of log entries, in force
	serial    uint64 // the last serial of a session or a tombstone
	sum       Fingerprint
	counts    Counts
	topics    topicSet
	producers *btree.BTreeG[*producer]
	sessions  map[SessionKey]*liveSession
	replicas  []Replica // sorted by id
	roster    roster
	drained   []Drained // sorted by producer; never modified, because States share it
	listed    struct {
		topics uint64 // index of the newest entry that changed the list of topics, 0 for none
		nodes  uint64 // index of the newest entry that changed the answer to /nodes or to /publishers, 0 for none
	}
}

func newElements() elements {
	return elements{
		topics: newTopicSet(),
		producers: btree.NewBTreeGOptions(func(a, b *producer) bool {
			return a.key.compare(b.key) < 0
		}, btree.Options{NoLocks: true}),
		sessions: make(map[SessionKey]*liveSession),
	}
}

// liveSession is a session with the names of its topics. Topics refer to the sessions that hold them; the
// names are the reverse index, with which a session can be ended.
type liveSession struct {
	*session
	names []string // of its topics, some of them twice, and of topics that it no longer has; see Registry.topicsOf
	held  int      // number of its topics
}

// New returns an empty registry.
func New() *Registry {
	r := newRegistry()
	r.fingerprints.size, r.modified.size = fingerprintsKept, modifiedKept
	r.watchers.byKey = make(map[WatchKey]map[*Watcher]struct{})
	r.fingerprints.reset(r.index, r.sum)
	r.modified.reset(r.index, "")
	r.head.Store(r.newHead())
	r.latest.Store(r.state(r.head.Load(), nil))
	return r
}

// askedFor is how many entries make a State themselves after a read, so that the next reader need not wait.
const askedFor = 8

// Head returns a description of the registry after the last applied entry. It does not block.
func (r *Registry) Head() *Head { return r.head.Load() }

// newRegistry returns an empty registry without a State.
func newRegistry() *Registry {
	r := &Registry{elements: newElements()}
	r.sum = r.hash.serial(0)
	return r
}

// State returns the registry after the last applied entry. It may block for some milliseconds while entries arrive.
func (r *Registry) State() *State {
	if r.asked.Load() < 8*askedFor {
		r.asked.Add(askedFor)
	}
	h := r.head.Load()
	if s := r.latest.Load(); s.index >= h.index {
		return s
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.renewState(r.head.Load())
}

// renewState returns the State after the last entry, which h describes. The caller holds the lock.
func (r *Registry) renewState(h *Head) *State {
	s := r.latest.Load()
	if s.Head != h {
		s = r.state(h, s)
		r.latest.Store(s)
		r.visible = r.index
	}
	return s
}

// Outcome holds the results of an entry.
type Outcome struct {
	Replica     string // id of the replica whose journal sent the entry, "" for commands of the leader
	Incarnation uint64
	// Err is set when the entry was refused as a whole. It is ErrNotOpen, a GapError, an IncarnationError, or
	// the reason why the entry is malformed.
	Err error
	// First and Last are the numbers of the first and the last new change. Last < First if none was new.
	First, Last uint64
	// Results has an error or nil for each new change. It is nil when all of them succeeded.
	Results []error
	Events  []Event
	Deleted []Deletion
}

// Deletion names a deleted channel, or with Channel "" a topic that was deleted with all its channels. Topic may
// be AllTopics.
type Deletion struct{ Topic, Channel string }

func (r *Registry) deleted(topic, channel string) {
	if channel == "" {
		r.note(history.TopicDeleted, topic, "")
	} else {
		r.note(history.ChannelDeleted, topic, channel)
	}
	r.outcome.Deleted = append(r.outcome.Deleted, Deletion{topic, channel})
}

// Result returns the result of the change with that number, which must be from First to Last.
func (o *Outcome) Result(number uint64) error {
	if o.Results == nil {
		return nil
	}
	return o.Results[number-o.First]
}

// The results of changes.
var (
	ErrChannelNotFound = errors.New("channel not found")
	ErrSessionUnknown  = errors.New("session unknown")
	// ErrHeld means that Prune did not delete a topic or a channel, because a session has registered it.
	ErrHeld = errors.New("topic or channel is held by a session")
	// ErrNodeUnknown means that no nsqd of that name is connected or drained.
	ErrNodeUnknown = errors.New("no such nsqd")
)

// Apply applies the entry at index, which must be greater than all indexes before.
//
// The error is ErrCorrupt or ErrTooNew. Then nothing was applied, and this replica must stop.
func (r *Registry) Apply(index uint64, data []byte) (*Outcome, error) {
	return r.ApplyAt(0, index, data)
}

// ApplyAt is Apply for an entry that the leader wrote at the given time, in milliseconds since 1970. The history shows
// that time, and nothing else depends on it.
func (r *Registry) ApplyAt(millis int64, index uint64, data []byte) (*Outcome, error) {
	err := r.entry.decode(data, true)
	if errors.Is(err, ErrTooNew) || errors.Is(err, ErrCorrupt) {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.entry.isQuick() {
		r.renewState(r.head.Load()) // because readers would otherwise wait for this entry
	}
	r.index, r.notes.millis = index, millis
	r.outcome = &Outcome{First: 1}
	serial := r.serial
	switch {
	case err != nil:
		r.outcome.Err = err
	case r.entry.format > r.format:
		r.outcome.Err = fmt.Errorf("%w: format %d, in force is %d", errMalformed, r.entry.format, r.format)
	case r.entry.command:
		r.applyCommands(r.entry.changes)
	default:
		r.applyBatch(r.entry.header, r.entry.changes)
	}
	if r.serial != serial {
		r.sum = r.sum.minus(r.hash.serial(serial)).plus(r.hash.serial(r.serial))
	}
	r.keepNotes()
	clear(r.entry.changes) // they share the memory of the whole entry
	r.fingerprints.add(r.index, r.sum)
	r.modified.add(r.index, r.touched...)
	h := r.newHead()
	if r.asked.Load() > 0 {
		r.asked.Add(-1)
		r.renewState(h) // before the head, so that State need not wait for it
	}
	r.head.Store(h)
	r.wakeWatchers()
	clear(r.touched)
	r.touched = r.touched[:0]
	return r.outcome, nil
}

func (r *Registry) applyCommands(changes []Change) {
	for len(changes) > 0 {
		if groups := expired(changes); len(groups) > 0 {
			r.expireOrphans(groups)
			changes = changes[len(groups):]
			continue
		}
		r.applyCommand(&changes[0])
		changes = changes[1:]
	}
}

// expired returns the groups of the ExpireOrphans commands at the beginning of changes.
func expired(changes []Change) (groups []OrphanGroup) {
	for i := range changes {
		c := &changes[i]
		if c.Kind != KindExpireOrphans {
			break
		}
		groups = append(groups, OrphanGroup{Replica: c.Replica, Incarnation: c.Incarnation, Since: c.ID})
	}
	return groups
}

func (r *Registry) applyCommand(c *Change) {
	switch c.Kind {
	case KindClearTombstone:
		r.clearTombstone(c.Topic, c.Producer, c.ID)
	case KindLoseReplica:
		r.loseReplica(c.Replica, c.Incarnation)
	case KindExpireReplica:
		r.expireReplica(c.Replica, c.Incarnation)
	case KindRaiseFormat:
		r.raiseFormat(c.ID)
	case KindCheckpoint:
		r.checkpoint(c.ID, c.Fingerprint)
	}
}

// applyChange applies one change of a replica's journal.
func (r *Registry) applyChange(rep *Replica, number uint64, c *Change) error {
	r.notes.replica, r.notes.change = rep, c
	switch c.Kind {
	case KindOpenSession:
		r.openSession(SessionKey{rep.ID, rep.Incarnation, number}, c.Info)
	case KindRegister, KindUnregister, KindSetActive, KindSettle, KindCloseSession, KindDetach:
		s := r.sessions[SessionKey{rep.ID, rep.Incarnation, c.Session}]
		if s == nil || s.detached && c.Kind != KindDetach {
			return ErrSessionUnknown
		}
		r.applySession(s, c)
	case KindCreateTopic:
		r.createTopic(c.Topic)
	case KindDeleteTopic:
		r.deleteTopics(c.Topic)
	case KindCreateChannel:
		r.addChannel(r.createTopic(c.Topic), c.Channel)
	case KindDeleteChannel:
		return r.deleteChannel(c.Topic, c.Channel)
	case KindTombstone:
		r.setTombstone(c.Topic, c.Name)
	case KindPrune:
		if c.Topic == "" && c.Channel == resyncMarker {
			r.event(Event{Kind: ResyncRequested})
		}
		return r.prune(c.Topic, c.Channel)
	case KindDrain, KindUndrain:
		return r.drain(c)
	}
	return nil
}

func (r *Registry) applySession(s *liveSession, c *Change) {
	switch c.Kind {
	case KindRegister:
		r.register(s, c.Topic, c.Channel)
	case KindUnregister:
		r.unregister(s, c.Topic, c.Channel)
	case KindSetActive:
		r.setActive(s, c.Active)
	case KindSettle:
		r.settle(s)
	case KindCloseSession:
		r.closeSession(s)
	case KindDetach:
		r.detach(s)
	}
}

func (r *Registry) add(f Fingerprint)    { r.sum = r.sum.plus(f) }
func (r *Registry) remove(f Fingerprint) { r.sum = r.sum.minus(f) }

// nextSerial returns the serial of a new session or tombstone. Serials grow in the order of the log.
func (r *Registry) nextSerial() uint64 {
	r.serial++
	return r.serial
}

func (r *Registry) findReplica(id string) (int, bool) { return findReplica(r.replicas, id) }
