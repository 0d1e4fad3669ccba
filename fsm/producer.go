package fsm

import (
	"cmp"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// session is one session in one state. It never changes.
type session struct {
	*identity
	active  bool // its nsqd has sent a command or PING lately
	settled bool // its nsqd has registered all of its topics and channels
	orphan  bool // its replica is lost or has restarted, or it is detached
	// detached says that its connection has ended and that a replica may have caused that. A detached
	// session is an orphan, and never becomes live again.
	detached bool
	since    uint64 // index of the entry that made it an orphan; 0 if it is none, and in format 0
}

// producer is an nsqd and its sessions in one state. It never changes.
type producer struct {
	key      ProducerKey
	sessions []*session // oldest first; never empty
}

func (p *producer) session(serial uint64) *session {
	for _, s := range p.sessions {
		if s.serial == serial {
			return s
		}
	}
	return nil
}

// with returns the producer with s added. s replaces a session with the same serial.
func (p *producer) with(s *session) *producer {
	sessions := slices.Clone(p.sessions)
	for i := range sessions {
		if sessions[i].serial == s.serial {
			sessions[i] = s
			return &producer{key: p.key, sessions: sessions}
		}
	}
	return &producer{key: p.key, sessions: append(sessions, s)} // serials grow
}

// without returns the producer without the session, or nil if that was its last one.
func (p *producer) without(serial uint64) *producer {
	if len(p.sessions) == 1 {
		return nil
	}
	sessions := slices.DeleteFunc(slices.Clone(p.sessions), func(s *session) bool {
		return s.serial == serial
	})
	return &producer{key: p.key, sessions: sessions}
}

// primary returns the session that supplies the info in listings. An active session is preferred to an
// inactive one, then a live one to an orphan, then the newest.
func (p *producer) primary() *session {
	var best *session
	for _, s := range p.sessions {
		if best == nil || !s.less(best) {
			best = s
		}
	}
	return best
}

// less reports whether listings prefer o to s.
func (s *session) less(o *session) bool {
	if s.active != o.active {
		return o.active
	}
	return s.orphan && !o.orphan
}

// active reports whether any session of the producer is active.
func (p *producer) active() bool {
	return slices.ContainsFunc(p.sessions, func(s *session) bool { return s.active })
}

// live reports whether any session of the producer is live, that is, not an orphan.
func (p *producer) live() bool {
	return slices.ContainsFunc(p.sessions, func(s *session) bool { return !s.orphan })
}

// superseded reports whether a live, settled and active session replaces the producer's orphans.
func (p *producer) superseded() bool {
	return slices.ContainsFunc(p.sessions, func(s *session) bool {
		return !s.orphan && s.settled && s.active
	})
}

// Drained is an nsqd that gets no new messages, so that it can be stopped when consumers have
// finished those that it has.
type Drained struct {
	Producer ProducerKey
	Node     string // broadcast_address:http_port, as it was drained
	Reason   string // for people, or ""
}

func findDrained(in []Drained, k ProducerKey) (int, bool) {
	return slices.BinarySearchFunc(in, k, func(d Drained, k ProducerKey) int { return d.Producer.compare(k) })
}

// drain applies Drain and Undrain. The nsqd need not be connected if it is drained already.
func (r *Registry) drain(c *Change) error {
	var found []ProducerKey
	for _, d := range r.drained {
		if d.Node == c.Name {
			found = append(found, d.Producer)
		}
	}
	r.producers.Scan(func(p *producer) bool {
		if p.primary().info.node() == c.Name && !slices.Contains(found, p.key) {
			found = append(found, p.key)
		}
		return true
	})
	if len(found) == 0 {
		if c.Kind == KindDrain && r.retire(c.Name) {
			return nil
		}
		return ErrNodeUnknown
	}
	for _, k := range found {
		r.setDrained(k, c)
	}
	return nil
}

// setDrained drains one nsqd, or ends that.
func (r *Registry) setDrained(k ProducerKey, c *Change) {
	i, was := findDrained(r.drained, k)
	var before, after []Drained // one or none
	if was {
		before = r.drained[i : i+1]
	}
	kind := history.NsqdUndrained
	if c.Kind == KindDrain {
		kind, after = history.NsqdDrained, []Drained{{Producer: k, Node: keep(c.Name), Reason: keep(c.Reason)}}
		if was {
			after[0].Reason = cmp.Or(after[0].Reason, before[0].Reason)
		}
	}
	if slices.Equal(before, after) {
		return
	}
	for _, d := range before {
		r.remove(r.hash.drained(d))
	}
	for _, d := range after {
		r.add(r.hash.drained(d))
	}
	r.drained = slices.Concat(r.drained[:i], after, r.drained[i+len(before):])
	r.listed.nodes = r.index // because clients that wait for another answer of Publishers watch the nodes
	r.note(kind, "", "").Producer = history.Producer(k)
}

// Publisher is an nsqd that takes new messages.
type Publisher struct {
	ProducerInfo
	HasTopic bool `json:"has_topic"` // false also if no topic was asked for
}

// Publishers returns the nsqds that take new messages of a topic, which need not exist, or of any
// topic for "". They are those that Nodes shows, without drained ones and without those that have a
// tombstone on the topic. They are sorted by producer. The result may change whenever Modified does
// for the nodes.
func (s *State) Publishers(topic string) []Publisher {
	having := make(map[ProducerKey]bool)
	t, exists := s.topics.Get(topic)
	if exists {
		for _, o := range s.visible(t) {
			having[o.producer] = true
		}
	}
	found := []Publisher{}
	s.producers.Scan(func(p *producer) bool {
		_, drained := findDrained(s.drained, p.key)
		if p.active() && !drained && (!exists || t.tombstone(p.key) == 0) {
			found = append(found, Publisher{p.primary().info, having[p.key]})
		}
		return true
	})
	return found
}
