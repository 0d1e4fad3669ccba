package local

import (
	"context"
	"errors"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	// additionWait is how long a read waits for this replica's pending registrations before it adds them
	// itself. A healthy cluster commits them sooner, so its responses stay the same on every replica.
	additionWait = 10 * time.Millisecond
	// maxAwaited is the backlog beyond which a read does not wait for registrations at all. During a mass
	// registration the wait would be in vain, and would force out small batches.
	maxAwaited = 32
	// removalWait is how long a read waits for pending changes that may unlist an nsqd or a name. Only the
	// registry can tell their effect, which depends on the nsqd's other sessions.
	removalWait = 250 * time.Millisecond
)

// Read returns a state that lists everything that this replica has acknowledged for a topic. An empty
// topic stands for all topics. Read blocks for 250 ms at most, or while the sessions are added to a new
// view. It returns api.ErrNotReady if the replica knows too little to respond.
func (s *State) Read(ctx context.Context, topic string) (*fsm.State, error) {
	if state, err := s.readView(topic); state != nil || err != nil {
		return state, err
	}
	j := s.cfg.Journal
	if j.Applied.Load() == 0 {
		return nil, api.ErrNotReady
	}
	acked := j.AckedFor(topic)
	if acked > j.Applied.Load() {
		s.awaitPending(ctx, topic, acked)
	}
	if acked <= j.Applied.Load() && !s.UsesView() {
		return s.cfg.Registry.Read(), nil
	}
	additions := s.cfg.Sessions.Pending(topic).Additions()
	// Check the phase again, because the switch to the view withdraws the pending additions.
	if state, err := s.readView(topic); state != nil || err != nil {
		return state, err
	}
	return s.cfg.Registry.Read().With(additions), nil
}

// awaitPending waits briefly for the change with the given number to be applied, and longer for the
// topic's pending removals.
func (s *State) awaitPending(ctx context.Context, topic string, acked uint64) {
	if s.Impaired() {
		return
	}
	j, began := s.cfg.Journal, time.Now()
	if j.Length() <= maxAwaited {
		brief, cancel := context.WithTimeout(ctx, additionWait)
		defer cancel()
		if j.Wait(brief, acked) == nil || ctx.Err() != nil {
			return
		}
	}
	removal := s.cfg.Sessions.Pending(topic).LastRemoval
	long, cancel := context.WithDeadline(ctx, began.Add(removalWait))
	defer cancel()
	if errors.Is(j.Wait(long, removal), context.DeadlineExceeded) && ctx.Err() == nil {
		j.GiveUp(removal)
	}
}

// readView returns the view, or nil in the replicating phase.
func (s *State) readView(topic string) (*fsm.State, error) {
	if !s.UsesView() {
		return nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view == nil {
		return nil, nil
	}
	state := s.viewState()
	if !s.view.blank {
		return state, nil
	}
	// A blank replica cannot tell that a topic does not exist. An error sends the client to another replica,
	// whereas an empty list makes some clients drop their connections.
	known := state.Counts().Topics > 0
	if topic != "" {
		known, _, _ = state.Size(topic, "")
	}
	if !known {
		return nil, api.ErrNotReady
	}
	return state, nil
}
