package fsm

import (
	"fmt"
	"maps"
	"slices"
)

// This file implements leader commands and formats in the model.

// tooEarly reports whether an entry contains a change from a format that the model has not reached.
func (m *model) tooEarly(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool {
		return (c.Kind == KindDetach || c.Kind == KindExpireOrphans) && m.format < 1 ||
			(c.Kind == KindDrain || c.Kind == KindUndrain) && m.format < 2
	})
}

// drain applies Drain and Undrain.
func (m *model) drain(c Change) error {
	known := false
	for k, d := range m.drained {
		if d.Node == c.Name {
			known = true
			m.setDrained(k, c)
		}
	}
	for _, s := range m.sessions {
		shown := m.shown(s.producer()).info
		if fmt.Sprintf("%s:%d", shown.BroadcastAddress, shown.HTTPPort) == c.Name {
			known = true
			m.setDrained(s.producer(), c)
		}
	}
	retired := c.Kind == KindDrain && slices.ContainsFunc(m.departed, func(s *modelSession) bool {
		return s.info.Node() == c.Name && len(m.of(s.producer())) == 0
	})
	if !known && !retired {
		return ErrNodeUnknown
	}
	return nil
}

func (m *model) setDrained(k ProducerKey, c Change) {
	if c.Kind == KindUndrain {
		delete(m.drained, k)
		return
	}
	if c.Reason == "" {
		c.Reason = m.drained[k].Reason
	}
	m.drained[k] = Drained{Producer: k, Node: c.Name, Reason: c.Reason}
}

// rule applies an entry of leader commands.
func (m *model) rule(changes []Change) modelOutcome {
	if m.tooEarly(changes) {
		return modelOutcome{rejected: errMalformed}
	}
	hadHistory := m.format > 0
	for _, c := range changes {
		m.decide(c)
	}
	if !hadHistory {
		m.departed = nil
	}
	return modelOutcome{first: 1}
}

// decide applies one leader command.
func (m *model) decide(c Change) {
	rep := m.replicas[c.Replica]
	switch c.Kind {
	case KindClearTombstone:
		if k := (stoneKey{c.Topic, c.Producer}); m.stones[k] == c.ID {
			m.unstone(k)
		}
	case KindLoseReplica:
		if rep != nil && rep.Incarnation == c.Incarnation && !rep.Lost {
			rep.Lost = true
			m.orphan(rep.ID)
			m.events = append(m.events, Event{Kind: ReplicaLost, Replica: rep.ID, Incarnation: rep.Incarnation})
		}
	case KindExpireReplica:
		for _, s := range m.bySerial() {
			if s.orphan && s.key.Replica == c.Replica && s.key.Incarnation <= c.Incarnation {
				m.drop(s)
				m.departed = append(m.departed, s)
			}
		}
	case KindExpireOrphans:
		for _, s := range m.bySerial() {
			if s.orphan && s.key.Replica == c.Replica && s.key.Incarnation == c.Incarnation && s.since == c.ID {
				m.drop(s)
				m.departed = append(m.departed, s)
			}
		}
	case KindRaiseFormat:
		if c.ID > m.format {
			m.format = c.ID
			m.events = append(m.events, Event{Kind: FormatRaised, ID: c.ID})
		}
	case KindCheckpoint:
		if have, ok := m.fingerprintAt(c.ID); ok && have != c.Fingerprint {
			m.events = append(m.events, Event{Kind: Diverged, ID: c.ID, Have: have, Want: c.Fingerprint})
		}
	}
	m.normalize()
}

func (m *model) fingerprintAt(index uint64) (f Fingerprint, ok bool) {
	for _, at := range slices.Sorted(maps.Keys(m.points)) {
		if at <= index {
			f, ok = m.points[at], true
		}
	}
	return f, ok
}
