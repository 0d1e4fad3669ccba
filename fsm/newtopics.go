package fsm

// An nsqd fetches a topic's channels only when it creates the topic. So a topic without a channel is either new, and
// its fetch has failed, or it is old, and the channels were made on other hosts later. Only a new one is owed them.

// Arrival says how far a topic is known to be new on an nsqd. The zero value stands for an old topic.
type Arrival struct {
	// LackedAt is an index at which the nsqd did not have the topic yet, or 0. Its fetch would have given it the
	// channels that existed then.
	LackedAt uint64
	// SeenAt is the index at which the nsqd mentioned the topic, or 0. The channels that existed then are owed only
	// if the nsqd itself shows that it has just started, and has created the topic since.
	SeenAt uint64
	// Overlaps is set if an older connection holds channels of the topic. The nsqd must then also show that it has
	// started after that connection opened. Otherwise it has deleted those channels.
	Overlaps bool
}

// Confirmed returns the arrival of a topic that has proved to be new.
func (a Arrival) Confirmed() Arrival { return Arrival{LackedAt: max(a.LackedAt, a.SeenAt)} }

// Refuted returns the arrival of a topic that the nsqd could not show to be new.
func (a Arrival) Refuted() Arrival { return Arrival{LackedAt: a.LackedAt} }

// Mention is the first REGISTER of a topic on a connection, before the registry has applied it.
type Mention struct {
	Nsqd  ProducerInfo
	Topic string
	// IsSettled is set if the nsqd had registered all its other topics on this connection.
	IsSettled bool
}

// Forecast is what the registry makes of a Mention.
type Forecast struct {
	Arrival Arrival
	// MayBeOwed is set if the nsqd is owed a channel of the topic, or would be if the topic proved to be new.
	MayBeOwed bool
	// IsSurelyNew is set if the topic is new, and no channel depends on what the nsqd itself shows.
	IsSurelyNew bool
	// IsRegistered is set if another session of the nsqd has the topic.
	IsRegistered bool
}

// Forecast is like State.Forecast for the last applied entry, but builds no State. It may wait for an entry that is
// quick to apply.
func (r *Registry) Forecast(m Mention) Forecast {
	h := r.head.Load()
	if h.counts.Channels == 0 {
		return Forecast{}
	}
	if s := r.latestState.Load(); s.index >= h.index {
		return s.Forecast(m)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.topics.byName[m.Topic]; t != nil && t.channels.len() > 0 {
		return t.forecast(m, r.index, r.producer(m.Nsqd.Producer()), r.lastTopics)
	}
	return Forecast{}
}

// Forecast judges a topic that a connection has just mentioned. Unless the session is settled, the mention must have
// come without a channel.
func (s *State) Forecast(m Mention) Forecast {
	if t, _ := s.topics.Get(m.Topic); t != nil && t.channels.len() > 0 {
		return t.forecast(m, s.index, s.producer(m.Nsqd.Producer()), s.lastTopics)
	}
	return Forecast{}
}

// forecast implements Forecast. p is nil if the nsqd has no session.
func (t *topic) forecast(m Mention, index uint64, p *producer, departed departures) Forecast {
	k := m.Nsqd.Producer()
	f := Forecast{Arrival: Arrival{LackedAt: index}, IsRegistered: t.holders.hasProducer(k)}
	if !m.IsSettled {
		f.Arrival = t.arrivalOn(m.Nsqd, index, p, departed.of(m.Nsqd), f.IsRegistered)
	}
	f.IsSurelyNew = f.Arrival.LackedAt > 0
	for c := range t.channels.all {
		switch c.standingOn(k, f.Arrival, index) {
		case owedIfNew:
			f.MayBeOwed, f.IsSurelyNew = true, false
		case owed:
			f.MayBeOwed = true
		case excluded, unclaimed:
		}
	}
	return f
}

// arrivalOn judges a topic that an nsqd has mentioned without a channel while it may still be registering its old
// topics. p and last may be nil.
func (t *topic) arrivalOn(nsqd ProducerInfo, index uint64, p *producer, last *lastTopics, isRegistered bool) Arrival {
	if last.hadBare(t.name) {
		return Arrival{}
	}
	a := Arrival{SeenAt: index}
	if last != nil && last.complete && !last.has(t.name) {
		a.LackedAt = last.index
	}
	if p == nil {
		return a
	}
	for _, other := range p.sessions {
		// Another machine may have taken over the address.
		isSameHost, hasTopic := other.info.Hostname == nsqd.Hostname, isRegistered && t.holders.has(other.identity)
		switch {
		case hasTopic && t.hasDurableChannelOf(other):
			a.Overlaps = true
		case isSameHost && hasTopic:
			return Arrival{}
		case isSameHost && other.settled:
			a.LackedAt = max(a.LackedAt, other.currentAt(index))
		}
	}
	if a.Overlaps || last.has(t.name) {
		a.LackedAt = 0
	}
	return a
}

// hasDurableChannelOf reports whether a session has registered a durable channel of the topic.
func (t *topic) hasDurableChannelOf(s *session) bool {
	for c := range t.channels.all {
		if c.holders.has(s.identity) && !IsEphemeral(c.name) {
			return true
		}
	}
	return false
}

// currentAt returns the last index, up to the given one, at which the registry took the session for connected.
func (s *session) currentAt(index uint64) uint64 {
	if s.orphan {
		return s.orphanedIndex
	}
	return index
}
