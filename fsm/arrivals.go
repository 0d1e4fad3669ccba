package fsm

// arrivalsKept is the number of recent arrivals that a registry remembers. Snapshots do not store them,
// and a Restore leaves them alone.
const arrivalsKept = 8192

// RecentArrival says that an nsqd has registered a topic that it was not known to have, and that already had channels.
// If the nsqd has just created the topic, it has tried to fetch those channels.
type RecentArrival struct {
	Topic string
	Nsqd  ProducerKey
	// Index and Millis are those of the entry with the registration.
	Index  uint64
	Millis int64
	// LackedAt is the last index at which the registry knew all the nsqd's topics, and this was not among them.
	// It is 0 if the registry has never known them all.
	LackedAt uint64
	// Remembered is set if the registry has the topics with which the nsqd last left; see lasttopics.go.
	Remembered bool
}

// noteArrival is called before a session registers a topic that no session of its nsqd has.
func (r *Registry) noteArrival(s *liveSession, t *topic) {
	a := RecentArrival{Topic: t.name, Nsqd: s.producer, Index: r.index, Millis: r.notes.millis}
	for _, other := range r.producer(s.producer).sessions {
		// Another machine may have taken over the address.
		if other.settled && other.info.Hostname == s.info.Hostname {
			a.LackedAt = max(a.LackedAt, other.currentAt(r.index))
		}
	}
	if last := r.lastTopics.of(s.info); last != nil && a.LackedAt == 0 {
		if last.has(t.name) {
			return
		}
		a.Remembered = true
		if last.complete {
			a.LackedAt = last.index
		}
	}
	r.arrivals.add(r.index, a)
}

// Arrivals yields the recent arrivals, newest first. The loop body must not block.
func (s *State) Arrivals(yield func(RecentArrival) bool) {
	for at, a := range s.arrivals.newestFirst {
		if at <= s.index && !yield(a) {
			return
		}
	}
}
