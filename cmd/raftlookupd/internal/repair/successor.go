package repair

import (
	"context"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// An nsqd that stops during a repair keeps the pause on its disk, and may return with another address, another
// hostname, or both. It is then paused from its start, so one look at each new session decides. Any later pause is an
// operator's.

// returnTime is how soon a paused nsqd must return if it is to be recognized under a wholly new name.
const returnTime = 15 * time.Minute

// verdict says whether a session belongs to the nsqd of a pause, although its name differs.
type verdict int

const (
	undecided verdict = iota
	stranger
	// suspect is paused, but nothing shows that a repair has paused it.
	suspect
	successor
)

// sighting is what a look at an nsqd has shown about a pause that was recorded under another name.
type sighting struct {
	// hasRestarted is set if the nsqd has started since the pause was recorded.
	hasRestarted bool
	isPaused     bool
	// isUnfinished is set if the topic lacks a channel that the repair was to create.
	isUnfinished bool
	// sharesName is set if the nsqd has the paused one's TCP port, and its address or its hostname.
	sharesName bool
	// isYoung is set if the nsqd connected soon after its start, so that an operator has hardly paused it since.
	isYoung bool
	// hasAppeared is set if the nsqd's name has turned up only since the pause, and soon after it.
	hasAppeared bool
}

func (s sighting) verdict() verdict {
	switch {
	case !s.hasRestarted || !s.isPaused:
		return stranger
	case s.sharesName && (s.isUnfinished || s.isYoung), s.hasAppeared && s.isUnfinished:
		return successor
	}
	return suspect
}

// isPaused reports whether an nsqd has both the address and the hostname of the paused one.
func isPaused(nsqd fsm.ProducerInfo, p fsm.Pause) bool {
	return nsqd.Producer() == p.Nsqd && p.HasHostname(nsqd.Hostname)
}

// sessionWithPause returns the session on which this replica should finish a pause, or nil.
func (r *Repairer) sessionWithPause(ctx context.Context, state *fsm.State, p fsm.Pause) *session {
	if open := r.sessionsOf(p.Nsqd); len(open) > 0 && isPaused(open[len(open)-1].nsqd, p) {
		return open[len(open)-1]
	}
	if isConnected(state, p) {
		return nil
	}
	candidates := slices.DeleteFunc(r.allSessions(), func(s *session) bool { return !s.mayHavePause(p) })
	verdicts := await.Map(candidates, func(s *session) verdict { return s.judge(ctx, state, p) })
	if i := slices.Index(verdicts, successor); i >= 0 {
		return candidates[i]
	}
	return nil
}

// isConnected reports whether the paused nsqd is connected to some replica under its old name.
func isConnected(state *fsm.State, p fsm.Pause) bool {
	row, _ := state.Producer(p.Nsqd)
	return state.IsConnected(p.Nsqd) && isPaused(row.ProducerInfo, p)
}

// mayHavePause reports whether the nsqd has not been ruled out as the successor of a paused one.
func (s *session) mayHavePause(p fsm.Pause) bool {
	v := s.verdictOn(p)
	return !isPaused(s.nsqd, p) && (v == undecided || v == successor)
}

// mayBeSuccessor reports whether a pause of the topic may be an interrupted repair's, under another name. Creating the
// missing channels would destroy the evidence of that.
func (s *session) mayBeSuccessor(state *fsm.State, topic string) bool {
	return slices.ContainsFunc(state.Pauses(), func(p fsm.Pause) bool {
		return p.Topic == topic && !isConnected(state, p) && s.mayHavePause(p)
	})
}

// verdictOn extends a verdict of successor to all the pauses that the same nsqd left behind, because its topics are
// repaired together, and only some of them may show it.
func (s *session) verdictOn(p fsm.Pause) verdict {
	s.mu.Lock()
	defer s.mu.Unlock()
	isSameNsqd := s.succeeds != nil && s.succeeds.Nsqd == p.Nsqd && s.succeeds.Hostname == p.Hostname
	if isSameNsqd && history.At(p.Millis).Before(s.opened) {
		return successor
	}
	return s.verdicts[keyOf(p)]
}

func (s *session) setVerdict(p fsm.Pause, v verdict) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.verdicts == nil || len(s.verdicts) >= 2*fsm.MaxPauses {
		s.verdicts = make(map[pauseKey]verdict)
	}
	if s.verdicts[keyOf(p)] = v; v == successor && s.succeeds == nil {
		s.succeeds = &p
	}
}

// judge returns the verdict on a pause that was recorded under another name. It calls only an nsqd that has the topic,
// and gives up on one that does not respond for as long as it counts as young.
func (s *session) judge(ctx context.Context, state *fsm.State, p fsm.Pause) verdict {
	v := s.verdictOn(p)
	switch {
	case v != undecided:
		return v
	case s.hasTopic(p.Topic):
		seen, err := s.sight(ctx, state, p)
		if err == nil || time.Since(s.opened) > newFor {
			v = seen.verdict()
		}
	case s.quietFor() > fetchTime: // It has registered all the topics with which it started.
		v = stranger
	}
	s.setVerdict(p, v)
	return v
}

func (s *session) sight(ctx context.Context, state *fsm.State, p fsm.Pause) (sighting, error) {
	api, err := s.reach(ctx)
	defer api.HTTP.CloseIdleConnections()
	if err != nil {
		return sighting{}, err
	}
	started, err := api.Started(ctx, s.httpAddress())
	if err != nil {
		return sighting{}, err
	}
	topic, _, err := api.Topic(ctx, s.httpAddress(), p.Topic)
	sharesHost := s.nsqd.BroadcastAddress == p.Nsqd.Address || p.HasHostname(s.nsqd.Hostname)
	// A channel that has been declared since is missing on every nsqd that was down, so it shows nothing.
	wasPlanned := func(channel string) bool {
		facts, _ := state.ChannelFacts(fsm.Name{Topic: p.Topic, Channel: channel})
		return facts.DeclaredMillis <= p.Millis
	}
	pausedAt := history.At(p.Millis)
	wasKnown := !s.previousOpened.IsZero() && s.previousOpened.Before(pausedAt)
	return sighting{
		hasRestarted: started.Add(nsqdapi.StartPrecision).After(pausedAt),
		hasAppeared:  !wasKnown && started.Sub(pausedAt) < returnTime,
		isPaused:     topic.Paused,
		isUnfinished: !p.Partial && slices.ContainsFunc(topic.Lacking(state.OwedTo(p)), wasPlanned),
		sharesName:   sharesHost && s.nsqd.TCPPort == p.Nsqd.Port,
		isYoung:      s.opened.Sub(started) <= newFor,
	}, err
}

// Suspect is an nsqd on which the topic of a recorded pause is paused, and which may be that pause's nsqd under a new
// name. No replica unpauses it, because an operator may have paused it.
type Suspect struct {
	Pause fsm.Pause
	Nsqd  fsm.ProducerInfo
}

// Suspects returns the suspects among this replica's nsqds, in no particular order. A nil Repairer has none.
func (r *Repairer) Suspects() (suspects []Suspect) {
	if r == nil {
		return nil
	}
	for _, p := range r.cfg.Registry.Head().Pauses() {
		for _, s := range r.allSessions() {
			if s.verdictOn(p) == suspect {
				suspects = append(suspects, Suspect{p, s.nsqd})
			}
		}
	}
	return suspects
}
