package cluster

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// changeWait is how long Change waits for a commit when commits are fast. nsqadmin gives up after 5
// s (-http-client-request-timeout in nsqio/nsq, apps/nsqadmin/main.go), so the wait is shorter than
// that.
const changeWait = 3 * time.Second

// sendWait is how long a replica with the overlay tries to get a write to the leader. It too ends before
// nsqadmin gives up and goes on to the nsqds.
const sendWait = 4 * time.Second

// changeResult receives the result of a change.
type changeResult chan error

// Complete implements journal.Completer.
func (c changeResult) Complete(_ uint64, err error) { c <- err }

// Change proposes a change on behalf of an HTTP client, and blocks until the change is committed
// and applied on this replica. The call times out after 3 s. When commits are slow, the timeout
// grows to at most 10 s.
//
// An error from the fsm package means that the registry rejected the change. api.ErrRejected means
// that some replica runs a release that does not support the change. After api.ErrNoLeader or
// api.ErrNotCommitted the change may still be committed. In overlay mode, that happens only if
// the change has already reached the leader, and an error that wraps api.ErrLocalOnly means that
// the change has been applied to this replica's view instead.
func (n *Node) Change(ctx context.Context, c fsm.Change) error {
	if n.isLeaving() { // The replica may restart before the change is applied.
		return api.ErrNoLeader
	}
	defer n.local.ObserveRequest(c)()
	if err := n.cannotCommit(); err != nil {
		return n.changeLocally(c, err)
	}
	if needed, inForce := c.Kind.Format(), n.registry.Head().Format(); needed > inForce {
		// This replica has not applied any of its own changes yet, so it may not know the cluster's
		// current log format.
		if n.journal.Applied.Load() == 0 {
			return api.ErrNoLeader
		}
		return api.Errorf(api.ErrRejected,
			"this needs log format %d, but the cluster uses format %d: upgrade every replica first; "+
				"'lookupctl members' shows their versions", needed, inForce)
	}
	queued, err := n.limiter.Admit(c, 0)
	if err != nil {
		return err
	}
	done, withheld := make(changeResult, 1), n.sessions.Withholds()
	number, err := n.journal.AppendForClient(c, done)
	queued(number)
	if err != nil {
		return err
	}
	n.journal.Hurry(number)
	write := &queuedWrite{Change: c, number: number, done: done}
	if !n.local.Overlays() {
		return n.await(ctx, write, func() {})
	}
	err = n.awaitOrWithdraw(ctx, write)
	if (err == nil || errors.Is(err, fsm.ErrNodeUnknown)) && (withheld || n.sessions.Withholds()) {
		return cmp.Or(n.checkOvertaken(c), err)
	}
	return err
}

// queuedWrite is an HTTP write in the journal.
type queuedWrite struct {
	fsm.Change
	number uint64
	done   changeResult
}

// cannotCommit returns the reason why a write is not worth queueing, or nil. An election and a slow
// commit are no such reasons.
func (n *Node) cannotCommit() error {
	hasLeader, since := replication{n}.Leader()
	switch {
	case n.diskFault() != nil:
		return unavailable(n.diskFault())
	case !n.local.Overlays():
		return nil
	case !hasLeader && time.Since(since) >= local.After:
		return api.ErrNoLeader
	case n.local.Stalled() && time.Since(since) >= journal.MaxCommitWait: // A new leader gets its chance.
		return api.ErrNotCommitted
	}
	return nil
}

// changeLocally applies a change that cannot be committed to the overlay's view, if there is an overlay.
// It returns the error to report, which is based on cause.
func (n *Node) changeLocally(c fsm.Change, cause error) error {
	if !n.local.Overlays() {
		return cause
	}
	queued, err := n.limiter.Admit(c, 0)
	if err != nil {
		return err
	}
	defer queued(n.journal.Newest())
	if !n.local.WriteLocally(c) {
		return cause
	}
	return errors.Join(cause, api.ErrLocalOnly)
}

// awaitOrWithdraw waits for a write, and makes sure that this replica does not send it after the client
// has given up. A deletion that commits late could hit a topic that has been created since.
func (n *Node) awaitOrWithdraw(ctx context.Context, w *queuedWrite) error {
	n.journal.WithdrawAt(w.number, time.Now().Add(sendWait))
	withdraw := func() {
		n.journal.Withdraw(w.number)
		// The kernel would deliver the original when the network heals. Only a deletion is worth a new connection.
		if _, deletes := local.DeletionOf(w.Change); deletes {
			go replication{n}.Recall()
		}
	}
	defer time.AfterFunc(sendWait, withdraw).Stop()
	// A client that has only half-closed its connection cancels ctx too, so ignore ctx at first.
	patient, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	var shown bool
	err := n.await(patient, w, func() {
		context.AfterFunc(ctx, cancel)
		shown = n.local.WriteLocally(w.Change)
	})
	if !errors.Is(err, api.ErrNoLeader) && !errors.Is(err, api.ErrNotCommitted) {
		if shown {
			n.local.ObserveLateCommit(w.Change)
		} else if err == nil {
			n.local.ObserveWrite(w.Change)
		}
		return err
	}
	withdraw()
	if shown || n.local.WriteLocally(w.Change) {
		return errors.Join(err, api.ErrLocalOnly)
	}
	return err
}

// await waits for the result of a write. It calls overdue once if the write takes longer than changeWait.
func (n *Node) await(ctx context.Context, w *queuedWrite, overdue func()) error {
	overdue = sync.OnceFunc(overdue)
	began, due := time.Now(), time.NewTimer(changeWait)
	defer due.Stop()
	for {
		select {
		case err := <-w.done:
			n.journal.Ack(w.number)
			return n.deletions.ignoreRepeated(err, w.Change, time.Now())
		case <-due.C:
			overdue()
			n.journal.NoteCommit(time.Since(began))
			if left := n.journal.CommitWait(changeWait) - time.Since(began); left > 0 &&
				n.hasLeader() {
				due.Reset(left)
				continue
			}
		case <-ctx.Done():
		}
		if !n.hasLeader() {
			return api.ErrNoLeader
		}
		return api.ErrNotCommitted
	}
}
