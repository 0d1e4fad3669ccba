package fsm

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/tidwall/btree"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// State is the registry after one log entry. It never changes, so any goroutine may read and keep it, without a
// lock. Get one from Registry.State.
type State struct {
	*Head
	serial    uint64
	topics    *btree.Map[string, *topic]
	producers *btree.BTreeG[*producer]
	allTopics *listing
	allNodes  *listing
	modified  *ring[string] // shared with the registry, which forgets the oldest; so is history
	history   *history.Log
	notedFrom uint64 // index after which the history is the same after a restart
	committed *State // see Over; nil for a state of the log
}

// Over returns s as a state with changes that the log lacks. committed is the state of the log from
// which s was made. The result has its index and its history, and all indexes from Modified,
// because clients keep these and show them to other replicas. Neither state changes.
func (s *State) Over(committed *State) *State {
	head, both := *s.Head, *s
	head.index, head.fingerprint = committed.index, committed.fingerprint
	both.Head, both.committed = &head, committed
	both.modified, both.history, both.notedFrom = committed.modified, committed.history, committed.notedFrom
	return &both
}

// Committed returns the state of the log: s itself, unless Over has made it.
func (s *State) Committed() *State {
	if s.committed != nil {
		return s.committed
	}
	return s
}

// listing is an answer about the whole registry. States share it while it does not change. It is rendered at the
// first request.
type listing struct {
	modified uint64 // index of the entry that last changed it
	body     atomic.Pointer[[]byte]
}

// state returns the State after the last entry, which h describes. It shares what has not changed
// with before, the State made last, which is nil for none.
func (r *Registry) state(h *Head, before *State) *State {
	s := &State{
		Head:      h,
		serial:    r.serial,
		topics:    r.topics.copy(),
		modified:  &r.modified,
		history:   &r.notes.log,
		notedFrom: r.notes.from,
	}
	if before == nil || before.allTopics.modified != r.listed.topics {
		s.allTopics = &listing{modified: r.listed.topics}
	} else {
		s.allTopics = before.allTopics
	}
	if before == nil || before.allNodes.modified != r.listed.nodes {
		s.producers = r.producers.Copy()
		s.allNodes = &listing{modified: r.listed.nodes}
	} else {
		s.producers, s.allNodes = before.producers, before.allNodes
	}
	return s
}

// Size reports whether a topic exists and has a channel, and returns how many channels it has.
func (s *State) Size(topic, channel string) (exists, has bool, channels int) {
	t, ok := s.topics.Get(topic)
	if !ok {
		return false, false, 0
	}
	return t.registered, t.hasChannel(channel), len(t.channels)
}

// Holds reports whether an nsqd has a topic.
func (s *State) Holds(topic string, k ProducerKey) bool {
	t, _ := s.topics.Get(topic)
	return t != nil && slices.ContainsFunc(t.holders, func(h *holder) bool { return h.session.producer == k })
}

// Registered reports whether a session of an nsqd has registered a topic, and the channel unless it is "".
func (s *State) Registered(k ProducerKey, key SessionKey, topic, channel string) bool {
	p := s.producer(k)
	t, _ := s.topics.Get(topic)
	if p == nil || t == nil {
		return false
	}
	for _, o := range p.sessions {
		if o.key == key {
			i, holds := t.findHolder(o.identity)
			return holds && (channel == "" || t.holders[i].has(channel))
		}
	}
	return false
}

// HasSession reports whether an nsqd has a session. Orphans and inactive sessions count.
func (s *State) HasSession(k ProducerKey) bool { return s.producer(k) != nil }

func (s *State) producer(k ProducerKey) *producer {
	p, _ := s.producers.Get(&producer{key: k})
	return p
}

// SessionsOf returns the numbers of the sessions that the replica's incarnation may still change. Detached
// sessions are left out.
func (s *State) SessionsOf(id string, incarnation uint64) map[uint64]bool {
	numbers := make(map[uint64]bool)
	s.producers.Scan(func(p *producer) bool {
		for _, o := range p.sessions {
			if o.key.Replica == id && o.key.Incarnation == incarnation && !o.detached {
				numbers[o.key.Number] = true
			}
		}
		return true
	})
	return numbers
}

// OrphanGroup identifies the sessions of one incarnation of a replica that one entry has made orphans.
type OrphanGroup struct {
	Replica     string // its id
	Incarnation uint64
	Since       uint64 // index of the entry that made them orphans; 0 for those of format 0
}

func (g OrphanGroup) compare(o OrphanGroup) int {
	return cmp.Or(cmp.Compare(g.Replica, o.Replica), cmp.Compare(g.Incarnation, o.Incarnation),
		cmp.Compare(g.Since, o.Since))
}

// group returns the group of the orphan.
func (s *session) group() OrphanGroup {
	return OrphanGroup{Replica: s.key.Replica, Incarnation: s.key.Incarnation, Since: s.since}
}

// Orphans returns the groups of all orphans, sorted by replica, incarnation and index.
func (s *State) Orphans() []OrphanGroup {
	if s.counts.Orphans == 0 {
		return nil
	}
	left := s.counts.Orphans
	known := make(map[OrphanGroup]bool)
	s.producers.Scan(func(p *producer) bool {
		for _, o := range p.sessions {
			if o.orphan {
				known[o.group()] = true
				left--
			}
		}
		return left > 0
	})
	return slices.SortedFunc(maps.Keys(known), OrphanGroup.compare)
}

// Tombstones calls yield with a TombstoneSet event for each tombstone.
func (s *State) Tombstones(yield func(Event) bool) {
	if s.counts.Tombstones == 0 {
		return
	}
	s.topics.Scan(func(name string, t *topic) bool {
		for _, ts := range t.tombstones {
			if !yield(Event{Kind: TombstoneSet, ID: ts.id, Topic: name, Producer: ts.producer}) {
				return false
			}
		}
		return true
	})
}

// Contents calls yield for every topic, by name, with the sorted names of its channels. exists is false for a
// deleted ephemeral topic that still has channels.
func (s *State) Contents(yield func(topic string, exists bool, channels []string) bool) {
	s.topics.Scan(func(name string, t *topic) bool {
		channels := make([]string, 0, len(t.channels))
		for _, c := range t.channels {
			channels = append(channels, c.name)
		}
		return yield(name, t.registered, channels)
	})
}

// Sizes calls yield for every topic, by name, with the number of its channels and that of the
// producers that Lookup shows.
func (s *State) Sizes(yield func(topic string, channels, producers int) bool) {
	s.topics.Scan(func(name string, t *topic) bool {
		return !t.registered || yield(name, len(t.channels), len(s.visible(t)))
	})
}

// Held is one row of /debug: a session, or one registration of a session.
type Held struct {
	Category       string // client, topic or channel
	Topic, Channel string // "" if the category has none
	Session        SessionKey
	Info           ProducerInfo
	Tombstone      uint64 // id of the tombstone on (topic, producer), 0 for none; topic rows only
	Orphan         bool   // the session is an orphan; client rows only
}

// Held calls yield for every session, and then for every registration. Registrations come by topic: first those
// of the topic, then those of its channels, each sorted.
func (s *State) Held(yield func(Held) bool) {
	more := true
	s.producers.Scan(func(p *producer) bool {
		for _, o := range p.sessions {
			more = more && yield(Held{Category: "client", Session: o.key, Info: o.info, Orphan: o.orphan})
		}
		return more
	})
	if !more {
		return
	}
	s.topics.Scan(func(_ string, t *topic) bool { return t.held(yield) })
}

func (t *topic) held(yield func(Held) bool) bool {
	for _, h := range t.holders {
		row := Held{
			Category:  "topic",
			Topic:     t.name,
			Session:   h.session.key,
			Info:      h.session.info,
			Tombstone: t.tombstone(h.session.producer),
		}
		if !yield(row) {
			return false
		}
	}
	for _, c := range t.channels {
		for _, h := range t.holders {
			row := Held{
				Category: "channel",
				Topic:    t.name,
				Channel:  c.name,
				Session:  h.session.key,
				Info:     h.session.info,
			}
			if h.has(c.name) && !yield(row) {
				return false
			}
		}
	}
	return true
}
