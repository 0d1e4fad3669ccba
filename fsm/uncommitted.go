package fsm

import "slices"

// Uncommitted is a registration that a replica has acknowledged, but that the log does not contain yet.
type Uncommitted struct {
	Session SessionKey
	// Info is nil if the session has ended. The names then exist without a producer.
	Info *ProducerInfo
	// Topic is empty for a session that has only been opened.
	Topic, Channel string
}

// With returns an overlay of s that also lists the given registrations; see Over. It returns s itself
// if s already lists all of them, which is the usual case for an nsqd that is connected to several
// replicas. The cost depends on the topics that change, not on the size of the registry.
func (s *State) With(registrations []Uncommitted) *State {
	first := slices.IndexFunc(registrations, s.Lacks)
	if first < 0 {
		return s
	}
	d := newDraft(s)
	for _, u := range registrations[first:] {
		if d.Lacks(u) {
			d.add(u)
		}
	}
	for t, holders := range d.added { // order does not matter: each topic is set on its own
		t.holders = t.holders.union(holders)
	}
	d.counts.Producers = d.producers.Len()
	return d.Over(s)
}

// Lacks reports whether adding the registration would change a listing.
func (s *State) Lacks(u Uncommitted) bool {
	if u.Topic == "" {
		return u.Info != nil && s.activeSession(u.Info.Producer()) == nil
	}
	t, _ := s.topics.Get(u.Topic)
	if t == nil || !t.isRegistered || (u.Channel != "" && !t.channels.has(u.Channel)) {
		return true
	}
	if u.Info == nil {
		return false
	}
	p := s.producer(u.Info.Producer())
	return p == nil || !slices.ContainsFunc(p.sessions, func(o *session) bool {
		return o.active && t.holders.has(o.identity)
	})
}

// activeSession returns an active session of the nsqd, or nil.
func (s *State) activeSession(k ProducerKey) *session {
	if p := s.producer(k); p != nil && p.active() {
		return p.primary()
	}
	return nil
}

// draft is a State under construction. It shares with its origin everything that it has not changed.
type draft struct {
	*State
	// nextIndex marks the topics that the draft may modify.
	nextIndex uint64
	// added collects the new holders of each topic, which With inserts at the end.
	added map[*topic][]holder
}

func newDraft(origin *State) draft {
	// Copying a tree writes to it, and other readers use the origin's trees, so copy their headers first.
	s, head, topics, producers := *origin, *origin.Head, *origin.topics, *origin.producers
	s.Head = &head
	s.topics = topics.Copy()
	s.producers = producers.Copy()
	s.allTopics = new(listing)
	s.allNodes = new(listing)
	return draft{State: &s, nextIndex: origin.index + 1, added: make(map[*topic][]holder)}
}

func (d draft) add(u Uncommitted) {
	var s *session
	if u.Info != nil {
		s = d.sessionFor(u)
	}
	if u.Topic == "" {
		return
	}
	t := d.ownTopic(u.Topic)
	if s != nil {
		d.added[t] = append(d.added[t], holder{s.cohort, s.bit()})
	}
	// No listing tells which nsqds hold a channel.
	if u.Channel != "" && !t.channels.has(u.Channel) {
		t.channels.add(channel{name: u.Channel})
		d.counts.Channels++
	}
}

// sessionFor returns an active session of the registration's nsqd, and opens one if necessary.
// Listings merge the sessions of an nsqd, so it does not matter which one holds a name.
func (d draft) sessionFor(u Uncommitted) *session {
	k := u.Info.Producer()
	if s := d.activeSession(k); s != nil {
		return s
	}
	d.serial++
	s := &session{
		identity: &identity{
			key:      u.Session,
			serial:   d.serial,
			producer: k,
			info:     *u.Info,
			infoJSON: marshal(u.Info),
			cohort:   &cohort{producer: k, serial: d.serial},
		},
		active: true,
	}
	p := d.producer(k)
	if p == nil {
		p = &producer{key: k}
	}
	d.producers.Set(p.withSession(s))
	d.counts.Sessions++
	return s
}

// ownTopic returns a version of the topic that the draft may modify, and creates the topic if necessary.
func (d draft) ownTopic(name string) *topic {
	t, _ := d.topics.Get(name)
	switch {
	case t == nil:
		t = newTopic(name, d.nextIndex)
	case t.modifiedIndex != d.nextIndex:
		t = t.clone(d.nextIndex)
	default:
		return t
	}
	if !t.isRegistered {
		t.isRegistered = true
		d.counts.Topics++
	}
	d.topics.Set(name, t)
	return t
}
