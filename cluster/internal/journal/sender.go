package journal

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// MaxInFlight is the number of batches in flight. While Raft syncs one to disk, it collects the
	// next ones, and syncs them together.
	MaxInFlight = 4
	// resendPause is the pause after a failure, so that a replica that cannot commit does not spin.
	resendPause = 20 * time.Millisecond
	// BatchWait is how long a batch may remain unanswered before it is sent again, if commits are fast. See
	// Journal.CommitWait.
	BatchWait = 2 * time.Second
)

// Proposer hands an entry to Raft.
type Proposer interface {
	// Propose may block until Raft or the leader has room for the entry. wait blocks until its
	// outcome is known or the context ends. It returns nil when the entry is committed and applied,
	// and an *fsm.IncarnationError when the registry knows a greater incarnation. After any other
	// error the entry may be in the log or not.
	Propose(entry []byte) (wait func(context.Context) error)
	// Changed returns a channel that is closed when the leader changes. The next one may take what the last has not.
	Changed() <-chan struct{}
}

// Sender sends the changes of a Journal to a Proposer. After any failure it sends again all changes
// that are not applied. The registry skips those that it has seen, so each is applied once, in
// order.
type Sender struct {
	journal       *Journal
	to            Proposer
	format        func() FormatAt
	fenced        func(*fsm.IncarnationError) error
	outcomes      chan sentBatch  // one for each batch in flight, in order
	inFlight      atomic.Int32    // number of batches in flight
	failed        chan struct{}   // receives a value when a batch has failed
	leaderChanged <-chan struct{} // since the last batch was sent; only Send uses it
}

// sentBatch is a batch in flight.
type sentBatch struct {
	at   time.Time
	wait func(context.Context) error // see Proposer
}

// NewSender returns a Sender from j to a Proposer. format returns the format of log entries in
// force. fenced is called when the registry knows a greater incarnation of this replica. It starts
// a new incarnation, or returns an error that ends the replica.
func NewSender(j *Journal, to Proposer, format func() FormatAt, fenced func(*fsm.IncarnationError) error) *Sender {
	return &Sender{
		journal:  j,
		to:       to,
		format:   format,
		fenced:   fenced,
		outcomes: make(chan sentBatch, MaxInFlight),
		failed:   make(chan struct{}, 1),
	}
}

// Send sends batches until the context ends, and then returns nil. Collect must run at the same time.
func (s *Sender) Send(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.failed:
			s.backoff(ctx)
			s.journal.rewind()
		case <-s.journal.unsent:
			if !s.drain(ctx) {
				return nil
			}
		}
	}
}

// backoff blocks for resendPause, or until the leader of the last batch leads no more.
func (s *Sender) backoff(ctx context.Context) {
	t := time.NewTimer(resendPause)
	defer t.Stop()
	select {
	case <-t.C:
	case <-s.leaderChanged:
	case <-ctx.Done():
	}
}

// drain sends batches until no change is left or a batch has failed. It returns false when the context has ended.
func (s *Sender) drain(ctx context.Context) bool {
	for len(s.failed) == 0 {
		b, ok := s.journal.next(s.format(), s.journal.least(s.inFlight.Load() > 0))
		if !ok {
			return true
		}
		s.inFlight.Add(1)
		at := time.Now()
		s.leaderChanged = s.to.Changed()
		wait := s.to.Propose(b.entry)
		select {
		case s.outcomes <- sentBatch{at, wait}:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// Collect waits for the outcome of each batch, in the order in which they were sent, until the context ends. It returns
// the error of fenced, and nil otherwise.
func (s *Sender) Collect(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case b := <-s.outcomes:
			err := s.check(ctx, b)
			s.inFlight.Add(-1)
			s.journal.wake()
			if err != nil {
				return err
			}
		}
	}
}

// check waits for the outcome of a batch. After a failure it makes Send start again with the first change that is not
// applied.
func (s *Sender) check(ctx context.Context, b sentBatch) error {
	ctx, cancel := context.WithTimeout(ctx, s.journal.CommitWait(BatchWait))
	defer cancel()
	err := b.wait(ctx)
	if err == nil || errors.Is(err, context.DeadlineExceeded) {
		s.journal.NoteCommit(time.Since(b.at))
	}
	if err == nil {
		return nil
	}
	var fenced *fsm.IncarnationError
	if errors.As(err, &fenced) {
		if err := s.fenced(fenced); err != nil {
			return err
		}
	}
	select {
	case s.failed <- struct{}{}:
	default:
	}
	return nil
}
