package cluster

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// changeWait is how long Change waits until a change is applied, if commits are fast. It is shorter
// than the 5 s after which nsqadmin gives up (nsqio/nsq, apps/nsqadmin/main.go,
// -http-client-request-timeout).
const changeWait = 3 * time.Second

// changeResult gets the result of a change.
type changeResult chan error

// Complete implements journal.Completer.
func (c changeResult) Complete(_ uint64, err error) { c <- err }

// Change proposes a change of an HTTP client, and blocks until it is committed and applied here,
// for 3 s at most. While commits take long, it waits for up to 10 s, as some clients do. An error
// of package fsm means that the registry refused the change, and api.ErrRefused that a replica is
// too old for it. After api.ErrNoLeader and api.ErrNotCommitted it may still be committed.
func (r *Replica) Change(ctx context.Context, c fsm.Change) error {
	switch {
	case r.self.left.Load(): // it may restart before the change is applied
		return api.ErrNoLeader
	case r.stores.Space.Full() != nil:
		return api.ErrDiskFull
	}
	if needed, inForce := c.Kind.Format(), r.registry.Head().Format(); needed > inForce {
		return api.Errorf(api.ErrRefused,
			"this needs format %d of log entries, and format %d is in force: upgrade every replica first; "+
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
			if left := r.journal.CommitWait(changeWait) - time.Since(began); left > 0 && r.leadership.Term().HasLeader() {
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
