package cluster

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// changeWait is how long Change waits for a commit when commits are fast. nsqadmin gives up after 5
// s (-http-client-request-timeout in nsqio/nsq, apps/nsqadmin/main.go), so the wait is shorter than
// that.
const changeWait = 3 * time.Second

// changeResult receives the result of a change.
type changeResult chan error

// Complete implements journal.Completer.
func (c changeResult) Complete(_ uint64, err error) { c <- err }

// Change proposes a change on behalf of an HTTP client, and blocks until the change is committed
// and applied on this replica. The call times out after 3 s. When commits are slow, the timeout
// grows to at most 10 s.
//
// An error from the fsm package means that the registry rejected the change. api.ErrRefused means
// that some replica runs a release that does not support the change. After api.ErrNoLeader or
// api.ErrNotCommitted the change may still be committed.
func (r *Replica) Change(ctx context.Context, c fsm.Change) error {
	switch {
	case r.self.left.Load(): // The replica may restart before the change is applied.
		return api.ErrNoLeader
	case r.stores.Space.Full() != nil:
		return api.ErrDiskFull
	}
	if needed, inForce := c.Kind.Format(), r.registry.Head().Format(); needed > inForce {
		// This replica has not applied any of its own changes yet, so it may not know the cluster's
		// current log format.
		if r.journal.Applied.Load() == 0 {
			return api.ErrNoLeader
		}
		return api.Errorf(api.ErrRefused,
			"this needs log format %d, but the cluster uses format %d: upgrade every replica first; "+
				"'lookupctl members' shows their versions", needed, inForce)
	}
	queued, err := r.limiter.Admit(c, 0)
	if err != nil {
		return err
	}
	done := make(changeResult, 1)
	number, err := r.journal.AppendForClient(c, done)
	queued(number)
	if err != nil {
		return err
	}
	r.journal.Hurry(number)
	began, due := time.Now(), time.NewTimer(changeWait)
	defer due.Stop()
	for {
		select {
		case err := <-done:
			r.journal.Ack(number)
			return r.dispatcher.deletions.ignoreRepeated(err, c, time.Now())
		case <-due.C:
			r.journal.NoteCommit(time.Since(began))
			if left := r.journal.CommitWait(changeWait) - time.Since(began); left > 0 &&
				r.leadership.Term().HasLeader() {
				due.Reset(left)
				continue
			}
		case <-ctx.Done():
		}
		if !r.leadership.Term().HasLeader() {
			return api.ErrNoLeader
		}
		return api.ErrNotCommitted
	}
}
