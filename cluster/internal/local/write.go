package local

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// changeWait is how long Write waits for a commit when commits are fast. nsqadmin gives up after 5
// s (-http-client-request-timeout in nsqio/nsq, apps/nsqadmin/main.go), so the wait is shorter than
// that.
const changeWait = 3 * time.Second

// sendWait is how long a replica tries to get a write to the leader. It too ends before
// nsqadmin gives up and goes on to the nsqds.
const sendWait = 4 * time.Second

// changeResult receives the result of a change.
type changeResult chan error

// Complete implements journal.Completer.
func (c changeResult) Complete(_ uint64, err error) { c <- err }

// Write proposes a change on behalf of an HTTP client, and blocks until the change is committed
// and applied on this replica. The call times out after 3 s. When commits are slow, the timeout
// grows to at most 10 s. A drain or a tombstone may first wait 3 s for the replica to catch up.
//
// An error from the fsm package means that the registry rejected the change. api.ErrRejected means
// that some replica runs a release that does not support the change. After api.ErrNoLeader or
// api.ErrNotCommitted the change may still be committed, if it has already reached the leader. An
// error that wraps api.ErrLocalOnly means that the change has been applied to this replica's view.
func (s *State) Write(ctx context.Context, c fsm.Change) error {
	rejection := s.writeRejection()
	if rejection == nil {
		// Every refusal comes before begin, which cannot be undone.
		if err := cmp.Or(s.checkFormat(c), s.cfg.Journal.CheckForClient(c)); err != nil {
			return err
		}
	}
	queued := func(uint64) {}
	if admit := s.cfg.Sessions.cfg.Admit; admit != nil {
		var err error
		if queued, err = admit(c, 0); err != nil {
			return err
		}
	}
	w := s.begin(c)
	if namesNsqd(c) && rejection == nil {
		defer s.holdAgain(w)
		rejection = s.releaseNsqd(c.Name)
	}
	defer s.end(w)
	if rejection != nil {
		defer queued(s.cfg.Journal.Newest())
		return s.giveUp(w, rejection)
	}
	q, err := s.queue(c, queued)
	if err != nil { // Other writes have just taken the last room.
		return s.giveUp(w, err)
	}
	return s.awaitOrWithdraw(ctx, w, q)
}

// writeRejection returns the error for a write that should not be queued, or nil.
func (s *State) writeRejection() error {
	switch c := s.Commit(); {
	case c.Cause == api.CauseDisk:
		return cmp.Or[error](s.cfg.Replication.DiskError(), api.ErrNotCommitted)
	case c.State == api.CommitFailing:
		return s.timeoutError()
	}
	return nil
}

// timeoutError returns the error for a write that has not been committed in time.
func (s *State) timeoutError() error {
	if hasLeader, _ := s.cfg.Replication.Leader(); !hasLeader {
		return api.ErrNoLeader
	}
	return api.ErrNotCommitted
}

// checkFormat returns an error unless the cluster's log format has this kind of change.
func (s *State) checkFormat(c fsm.Change) error {
	needed, inForce := c.Kind.Format(), s.cfg.Registry.Head().Format()
	switch {
	case needed <= inForce:
		return nil
	case s.cfg.Journal.Applied.Load() == 0: // This replica may not know the current format yet.
		return api.ErrNoLeader
	}
	return api.Errorf(api.ErrRejected,
		"this needs log format %d, but the cluster uses format %d: upgrade every replica first; "+
			"'lookupctl members' shows their versions", needed, inForce)
}

// releaseNsqd queues what the sessions of an nsqd have held back, so that a write that names the nsqd does not
// overtake it. It first waits to catch up, which tells whether the registry still has those sessions.
func (s *State) releaseNsqd(address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), changeWait)
	defer cancel()
	if s.cfg.Journal.Wait(ctx, s.cfg.Sessions.probe()) != nil {
		return s.timeoutError()
	}
	if s.cfg.Sessions.Withholds() {
		s.cfg.Sessions.release(func(session *Session) bool { return session.info.Node() == address })
	}
	return nil
}

// holdAgain takes back what has stayed in the journal for the sake of a write, if that write has failed.
func (s *State) holdAgain(w *write) {
	if w.index == uncommitted && s.Alone() {
		s.stepping.Lock()
		defer s.stepping.Unlock()
		s.goAlone()
	}
}

// queuedWrite is an HTTP write in the journal.
type queuedWrite struct {
	fsm.Change
	number uint64
	done   changeResult
}

// queue adds a write to the journal. queued is the result of SessionConfig.Admit.
func (s *State) queue(c fsm.Change, queued func(number uint64)) (q queuedWrite, err error) {
	q = queuedWrite{Change: c, done: make(changeResult, 1)}
	q.number, err = s.cfg.Journal.AppendForClient(c, q.done)
	queued(q.number)
	s.cfg.Journal.Hurry(q.number)
	return q, err
}

// giveUp applies a write to the view if it can, and returns the error to report.
func (s *State) giveUp(w *write, cause error) error {
	if s.showLocally(w) {
		return errors.Join(cause, api.ErrLocalOnly)
	}
	return cause
}

// awaitOrWithdraw waits for a write, and makes sure that this replica does not send it after the client
// has given up. A write that commits late could undo a newer one, or hide an nsqd long after it was tombstoned.
func (s *State) awaitOrWithdraw(ctx context.Context, w *write, q queuedWrite) error {
	s.cfg.Journal.WithdrawAt(q.number, time.Now().Add(sendWait))
	withdraw := func() {
		s.cfg.Journal.Withdraw(q.number)
		s.cfg.Replication.Recall() // The kernel would deliver the original when the network heals.
	}
	defer time.AfterFunc(sendWait, withdraw).Stop()
	// A client that has only half-closed its connection cancels ctx too, so ignore ctx at first.
	patient, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	err := s.await(patient, q, func() {
		context.AfterFunc(ctx, cancel)
		s.showLocally(w)
	})
	if errors.Is(err, api.ErrNoLeader) || errors.Is(err, api.ErrNotCommitted) {
		withdraw()
		return s.giveUp(w, err)
	}
	if w.removedHeld && errors.Is(err, fsm.ErrChannelNotFound) {
		err = nil
	}
	s.noteApplied(w, q.number, err == nil)
	return err
}

// await waits for the result of a write. It calls overdue once if the write takes longer than changeWait.
func (s *State) await(ctx context.Context, q queuedWrite, overdue func()) error {
	j := s.cfg.Journal
	overdue = sync.OnceFunc(overdue)
	began, due := time.Now(), time.NewTimer(changeWait)
	defer due.Stop()
	for {
		select {
		case err := <-q.done:
			j.Ack(q.number)
			return s.repeated.ignoreRepeated(err, q.Change, time.Now())
		case <-due.C:
			overdue()
			j.NoteCommit(time.Since(began))
			hasLeader, _ := s.cfg.Replication.Leader()
			if left := j.CommitWait(changeWait) - time.Since(began); left > 0 && hasLeader {
				due.Reset(left)
				continue
			}
		case <-ctx.Done():
		}
		return s.timeoutError()
	}
}
