package duties

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// errFormat means that an entry uses a log format that the cluster has not switched to yet. The
// error is temporary: the sending replica learns the current format and encodes the entry again
// from its journal.
var errFormat = errors.New("the entry has a format that is not in force")

// checkFormat returns errFormat if an entry needs a newer log format than the one that the cluster
// uses, given in the inForce argument.
func checkFormat(entry []byte, inForce uint64) error {
	if inForce >= KnownFormat {
		return nil
	}
	format, err := fsm.EntryFormat(entry)
	if err == nil && format > inForce {
		return fmt.Errorf("%w: it has format %d, and %d is in force", errFormat, format, inForce)
	}
	return err
}

// Propose implements journal.Proposer. It proposes the entries of this replica and of other replicas, and blocks
// for EnqueueWait at most.
func (l *Leader) Propose(entry []byte) func(context.Context) error {
	// Fail fast on a follower. Raft would reject the entry too, but only once its main loop is
	// free.
	if !l.leadership.Term().Own {
		l.transfers.observe(raft.ErrNotLeader)
		return func(context.Context) error { return raft.ErrNotLeader }
	}
	if err := checkFormat(entry, l.registry.Head().Format()); err != nil {
		return rpc.Failed(err)
	}
	return l.apply(entry)
}

// ProposeFor proposes a batch that another replica has forwarded. A batch with an implausible
// incarnation is rejected. If such a batch were committed, the registry would reject all later
// batches from that replica.
func (l *Leader) ProposeFor(h fsm.Header, entry []byte) func(context.Context) error {
	if known, _ := l.registry.Head().Replica(h.Replica); !storage.CanFollow(known.Incarnation, h.Incarnation) {
		return rpc.Failed(fmt.Errorf("%w: incarnation %d cannot follow %d",
			rpc.ErrRefused, h.Incarnation, known.Incarnation))
	}
	return l.Propose(entry)
}

// apply proposes an entry without checking its format.
func (l *Leader) apply(entry []byte) func(context.Context) error {
	future := l.raft.Apply(entry, EnqueueWait)
	return func(ctx context.Context) error {
		err := outcomeOf(ctx, future)
		l.transfers.observe(err)
		return err
	}
}

// outcomeOf waits until an entry is applied. The result is nil if the registry accepted the entry,
// and the registry's reason if the registry rejected it. After any other error the entry may still
// be committed.
func outcomeOf(ctx context.Context, future raft.ApplyFuture) error {
	if err := await.Future(ctx, future); err != nil {
		return err
	}
	if refused, ok := future.Response().(RefusedEntry); ok {
		return refused.Err
	}
	return nil
}

// ProposeCommands commits the leader's own commands, in as many log entries as they need, and
// blocks until the commands are applied. If ProposeCommands returns false, the caller (or the next
// leader) decides again from the registry's current state. Commands are idempotent, so committing
// one twice is harmless.
func (l *Leader) ProposeCommands(changes ...fsm.Change) bool {
	for len(changes) > 0 {
		n := commandsThatFit(changes)
		ctx, cancel := context.WithTimeout(context.Background(), journal.MaxCommitWait)
		err := l.Propose(fsm.EncodeCommands(changes[:n]...))(ctx)
		cancel()
		if err != nil {
			l.log.Warn("failed to commit the leader's commands; will retry",
				"commands", len(changes), "error", err)
			return false
		}
		changes = changes[n:]
	}
	return true
}

// commandsThatFit returns how many of the commands fit into one log entry. The result is at least
// one.
func commandsThatFit(changes []fsm.Change) int {
	size := 0
	for i, c := range changes {
		if size += len(fsm.AppendChange(nil, &c)); i > 0 &&
			(size > journal.MaxBatchBytes || i >= journal.MaxBatchChanges) {
			return i
		}
	}
	return len(changes)
}

// RefusedEntry is the FSM's response to an entry that the registry rejected as a whole.
type RefusedEntry struct{ Err error }

// EnqueueWait is how long Propose waits for Raft's main loop to accept an entry. That loop may be
// writing to a slow disk.
const EnqueueWait = 3 * time.Second

// ServeJournal proposes the batches that another replica forwards, until the connection closes.
func (l *Leader) ServeJournal(c net.Conn, from port.Peer) {
	l.progress.noteReconnect()
	rpc.ServeJournal(c, from, l.ProposeFor)
}
