package limits

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// grantLifetime is how long the leader keeps a name reserved for another replica. The lifetime
	// matters only if the change never commits, because the reservation is dropped as soon as the
	// name is in the registry.
	grantLifetime = 10 * time.Second
	// recountInterval is how long the ledger may reuse its counts while the log is idle. An expired
	// reservation can therefore keep counting against the limits for this long.
	recountInterval = time.Second
)

// registryName is a topic, or one of its channels if Channel is not empty.
type registryName struct {
	Topic   string `json:"topic"`
	Channel string `json:"channel,omitempty"`
}

// existsIn reports whether the name exists in the given state.
func (n registryName) existsIn(s *fsm.State) bool {
	topic, channel, _ := s.Size(n.Topic, n.Channel)
	return topic && (n.Channel == "" || channel)
}

// reservation keeps a name counted against the limits from the time it is checked until its change
// is applied.
type reservation struct {
	name registryName
	// number is the change's number in the local journal, or 0 until the change is queued.
	number uint64
	// expires is set only for a grant, which is a reservation that the leader holds for a follower.
	expires time.Time
}

// ledgerSource returns the number of the last local change that has been applied, and a registry
// state that includes that change.
type ledgerSource func() (applied uint64, state *fsm.State)

// ledger counts the topics and channels that are in the registry or on their way into it, so that
// concurrent requests cannot all take the last free slot. The zero value is empty. A ledger is safe
// for concurrent use.
type ledger struct {
	mu           sync.Mutex
	reservations []*reservation
	// ended holds the ephemeral names whose reservations the next recount drops; see end.
	ended map[registryName]bool
	// grants counts the reservations that the leader holds for followers.
	grants int
	// caughtUp is set once a change of this replica has been applied.
	caughtUp atomic.Bool

	// The following fields hold the reserved names that are not in the registry yet. They are
	// recomputed whenever the registry's state or the journal's position changes.
	newTopics   map[string]bool
	newChannels map[string]map[string]bool
	// newBytes is what those names will add to the registry's footprint.
	newBytes   int64
	index      uint64
	applied    uint64
	validUntil time.Time
}

// reserve reserves a name for a change of this replica, and reports whether the name is missing
// from the registry. If no limit is exceeded, the caller must pass the reservation to the finish
// method.
//
// A name that already exists is reserved too, because a deletion of that name may be queued ahead
// of the change. The change would then create the name again.
func (l *ledger) reserve(source ledgerSource, limits Max, name registryName) (*reservation, bool, limitFlag) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hasEnded(name) {
		l.validUntil = time.Time{} // Drop the old reservations first, so that the new one is not dropped with them.
	}
	state := l.refresh(source)
	r := &reservation{name: name}
	exceeded := l.add(state, limits, r)
	if exceeded != withinLimits && len(l.ended) > 0 {
		l.validUntil = time.Time{}
		exceeded = l.add(l.refresh(source), limits, r)
	}
	return r, !name.existsIn(state), exceeded
}

// hasEnded reports whether the name or its topic has ended since the last recount. The caller holds the lock.
func (l *ledger) hasEnded(name registryName) bool {
	return l.ended[name] || l.ended[registryName{Topic: name.Topic}]
}

// end releases an ephemeral name that was unregistered before its REGISTER was sent.
func (l *ledger) end(name registryName) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.reservations) == 0 {
		return
	}
	if l.ended == nil {
		l.ended = make(map[registryName]bool)
	}
	l.ended[name] = true
}

// finish records the number under which the reserved change was queued, or releases the name if the
// number is 0.
func (l *ledger) finish(r *reservation, number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.number = number
	if number == 0 {
		l.reservations = slices.DeleteFunc(l.reservations, func(other *reservation) bool { return other == r })
	}
	if number <= l.applied {
		l.validUntil = time.Time{}
	}
}

// grant reserves a name for a change of another replica.
func (l *ledger) grant(source ledgerSource, limits Max, name registryName) limitFlag {
	l.mu.Lock()
	defer l.mu.Unlock()
	state := l.refresh(source)
	if name.existsIn(state) {
		return withinLimits
	}
	exceeded := l.add(state, limits, &reservation{name: name, expires: time.Now().Add(grantLifetime)})
	if exceeded == withinLimits {
		l.grants++
	}
	return exceeded
}

// observe releases each reservation held for a follower once the reserved name appears in the
// registry. observe must be called after every entry. If it missed some entries, a name could be
// created and deleted again unnoticed, and its reservation would keep occupying a slot.
func (l *ledger) observe(source ledgerSource) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.grants > 0 {
		l.refresh(source)
	}
}

// add stores a reservation unless it would exceed a limit. The caller holds the lock.
func (l *ledger) add(state *fsm.State, limits Max, r *reservation) limitFlag {
	isNew, exceeded := l.check(state, limits, r.name)
	// The memory limit need not be exact, so it alone is no reason to reserve a name that exists.
	if exceeded == withinLimits && (isNew || limits.countsNames()) {
		l.reservations = append(l.reservations, r)
		l.count(state, r.name)
	}
	return exceeded
}

// check reports whether a name is neither in the registry nor reserved, and which limit it would exceed.
// The caller holds the lock.
func (l *ledger) check(state *fsm.State, limits Max, name registryName) (isNew bool, exceeded limitFlag) {
	hasTopic, hasChannel, channels := state.Size(name.Topic, name.Channel)
	addsTopic := !hasTopic && !l.newTopics[name.Topic]
	addsChannel := name.Channel != "" && !hasChannel && !l.newChannels[name.Topic][name.Channel]
	isNew = addsTopic || addsChannel
	switch {
	case addsTopic && exceeds(state.Counts().Topics+len(l.newTopics)+1, limits.Topics):
		exceeded = maxTopics
	case addsChannel && exceeds(channels+len(l.newChannels[name.Topic])+1, limits.ChannelsPerTopic):
		exceeded = maxChannelsPerTopic
	case isNew && !limits.Memory.fits(state.Head, l.pendingBytes()):
		exceeded = maxMemory
	}
	return isNew, exceeded
}

// admits reports whether a name is within the limits, without reserving it.
func (l *ledger) admits(source ledgerSource, limits Max, name registryName) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, exceeded := l.check(l.refresh(source), limits, name)
	return exceeded == withinLimits
}

// hasRoom reports whether a new name fits in memory, after the given number of other new names.
func (l *ledger) hasRoom(source ledgerSource, memory Memory, others int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	state := l.refresh(source)
	return memory.fits(state.Head, l.pendingBytes()+int64(others)*pendingWeight*nameBytes)
}

// pendingBytes returns what the reserved names count against the memory limit. Until the replica has
// caught up, they may be names that the cluster already has, and count only once. The caller holds the
// lock.
func (l *ledger) pendingBytes() int64 {
	if !l.caughtUp.Load() {
		return l.newBytes
	}
	return pendingWeight * l.newBytes
}

// refresh drops the reservations that were applied or have expired, recounts the rest against the
// current state, and returns that state. The caller holds the lock.
func (l *ledger) refresh(source ledgerSource) *fsm.State {
	applied, state := source()
	now := time.Now()
	if state.Index() == l.index && applied == l.applied && now.Before(l.validUntil) {
		return state
	}
	l.index = state.Index()
	l.applied = applied
	l.validUntil = now.Add(recountInterval)
	l.reservations = slices.DeleteFunc(l.reservations, func(r *reservation) bool {
		if r.expires.IsZero() {
			return r.number != 0 && (r.number <= applied || l.hasEnded(r.name))
		}
		over := r.name.existsIn(state) || now.After(r.expires)
		if over {
			l.grants--
		}
		return over
	})
	l.ended = nil
	if applied == 0 { // No reservation ends by being applied, so keep only one for each name and change.
		seen := make(map[reservation]bool)
		l.reservations = slices.DeleteFunc(l.reservations, func(r *reservation) bool {
			repeated := r.number != 0 && seen[*r]
			seen[*r] = true
			return repeated
		})
	}
	l.newBytes = 0
	l.newTopics = make(map[string]bool)
	l.newChannels = make(map[string]map[string]bool)
	for _, r := range l.reservations {
		l.count(state, r.name)
	}
	return state
}

// count records the topic and the channel of a reserved name as new, unless the given state already
// contains them. The caller holds the lock.
func (l *ledger) count(state *fsm.State, name registryName) {
	hasTopic, hasChannel, _ := state.Size(name.Topic, name.Channel)
	if !hasTopic && !l.newTopics[name.Topic] {
		l.newTopics[name.Topic] = true
		l.newBytes += fsm.TopicBytes
	}
	if name.Channel != "" && !hasChannel && !l.newChannels[name.Topic][name.Channel] {
		l.newBytes += fsm.ChannelBytes
		if l.newChannels[name.Topic] == nil {
			l.newChannels[name.Topic] = make(map[string]bool)
		}
		l.newChannels[name.Topic][name.Channel] = true
	}
}
