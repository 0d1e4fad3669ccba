package repair

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

const (
	// declarationTime is how long an old topic without a channel waits for further declarations. Its first channels
	// take its backlog, and a script declares them one by one.
	declarationTime = 5 * time.Second
	// newFor is how long an nsqd counts as just started.
	newFor = 2 * time.Minute
	// firstMessageTime is how long a new topic may lack the message that created it. An nsqd stores that message only
	// after its fetch has failed, which takes up to 5 s by default.
	firstMessageTime = 10 * time.Second
)

// choose returns the channels to create for a job, on an nsqd that has the present ones. A topic without a channel
// gets all its channels or none.
func (s *session) choose(state *fsm.State, j *job, present []string) ([]string, error) {
	s.extendFetch(j, state)
	arrival := s.arrivalOf(j)
	j.setDebt(s.debt(state, j.topic, arrival, present))
	j.isBare = len(present) == 0
	isNew := arrival.LackedAt > 0 && time.Since(j.at) < declarationTime
	switch {
	case len(j.debt.Owed) == 0 || len(present) > 0:
	case len(j.debt.IfNew) > 0: // The next attempt asks the nsqd.
		return nil, errNotYet
	case len(j.debt.Unclaimed) > 0:
		return nil, errBlocked
	case !isNew && time.Since(j.declaredAt) < declarationTime:
		return nil, errNotYet
	}
	return j.debt.Owed, nil
}

// debt returns what the nsqd lacks in a topic besides the present channels, and has not deleted.
func (s *session) debt(state *fsm.State, topic string, arrival fsm.Arrival, present []string) fsm.Debt {
	// A registered channel that is not present has been deleted, and its UNREGISTER is on the way.
	registered, _ := s.Channels(topic)
	hasHad := make(map[string]bool, len(present))
	for _, channel := range slices.Concat(present, registered, s.deletedChannels(state, topic)) {
		hasHad[channel] = true
	}
	return state.Debt(s.nsqd.Producer(), topic, arrival, func(channel string) bool { return hasHad[channel] })
}

// extendFetch makes a topic's fetch count as lasting until its hold ends. That is when its first consumers create
// their channels on other nsqds, and such a channel would otherwise block the repair.
func (s *session) extendFetch(j *job, state *fsm.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.holds[j.topic] == nil:
	case j.isSurelyNew:
		j.arrival.LackedAt = max(j.arrival.LackedAt, state.Index())
	case j.arrival.SeenAt > 0: // The nsqd has yet to show that the topic is new.
		j.arrival.SeenAt = max(j.arrival.SeenAt, state.Index())
	}
}

func (s *session) arrivalOf(j *job) fsm.Arrival {
	s.mu.Lock()
	defer s.mu.Unlock()
	return j.arrival
}

// setDebt also dates the newest declaration. It relies on the leader's clock only for one that the nsqd has found on
// its arrival. Any other counts from when this replica first saw it.
func (j *job) setDebt(d fsm.Debt) {
	if d.DeclaredMillis > j.debt.DeclaredMillis {
		isFirstLook, byLeader := j.declaredAt.IsZero(), history.At(d.DeclaredMillis)
		if j.declaredAt = time.Now(); j.isAnnounced && isFirstLook && byLeader.Before(j.declaredAt) {
			j.declaredAt = byLeader
		}
	}
	j.debt = d
}

// deletedChannels returns the channels of a topic that the nsqd has unregistered on this connection, and that nobody
// has declared since.
func (s *session) deletedChannels(state *fsm.State, topic string) (channels []string) {
	s.mu.Lock()
	deletedAt := maps.Clone(s.deleted[topic])
	s.mu.Unlock()
	for channel, at := range deletedAt {
		facts, _ := state.ChannelFacts(fsm.Name{Topic: topic, Channel: channel})
		if !history.At(facts.DeclaredMillis).After(at) {
			channels = append(channels, channel)
		}
	}
	return channels
}

// correctRegistry tells the registry where it is wrong about the nsqd's declared channels, which an nsqd announces only
// once. The nsqd may still have a channel that was deleted in the registry and declared again, or its drop of a channel
// may have been lost in an outage.
func (s *session) correctRegistry(ctx context.Context, state *fsm.State, topic string) error {
	inForce := func(channels []string) (names []fsm.Name) {
		for _, channel := range channels {
			name := fsm.Name{Topic: topic, Channel: channel}
			if facts, _ := state.ChannelFacts(name); facts.IsInForce() {
				names = append(names, name)
			}
		}
		return names
	}
	_, forgotten := s.Channels(topic)
	if len(inForce(forgotten))+len(inForce(s.deletedChannels(state, topic))) == 0 {
		return nil
	}
	state, err := s.repairer.read(ctx)
	if err != nil {
		return errNoQuorum
	}
	for _, name := range inForce(forgotten) {
		s.RegisterAgain(state, name)
	}
	for _, name := range inForce(s.deletedChannels(state, topic)) {
		s.UnregisterAgain(name)
	}
	return nil
}

// judgeArrival asks the nsqd whether a job's topic is new, where the registry cannot tell.
func (s *session) judgeArrival(ctx context.Context, j *job, r *nsqdapi.Repair) error {
	isNew, err := s.showsNewTopic(ctx, j, r)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if isNew {
		j.arrival, j.isSurelyNew = j.arrival.Confirmed(), true
	} else {
		j.arrival = j.arrival.Refuted()
	}
	return nil
}

// showsNewTopic reports whether the nsqd had just started when it announced the topic, and the topic holds exactly
// the messages that were published since. It reads the topic twice, because the counters move under traffic.
func (s *session) showsNewTopic(ctx context.Context, j *job, r *nsqdapi.Repair) (bool, error) {
	started, err := r.API.Started(ctx, r.Nsqd)
	if err != nil {
		return false, err
	}
	hasRestarted := !s.previousOpened.IsZero() && started.After(s.previousOpened)
	if j.at.Sub(started) > newFor || (s.arrivalOf(j).Overlaps && !hasRestarted) {
		return false, nil
	}
	first, _, err := r.Read(ctx)
	if err != nil {
		return false, err
	}
	isUnused := first.Published+first.Depth == 0 && len(first.Channels) == 0
	if isUnused && time.Since(j.at) < firstMessageTime {
		return false, errNotYet
	}
	second, _, err := r.Read(ctx)
	return err == nil && first.Published > 0 && first.Published <= second.Depth && first.Depth <= second.Published, err
}
