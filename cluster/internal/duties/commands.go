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

// errFormat means that an entry has a format that is not in force yet. Its sender encodes it again from the
// journal, and knows the format by then.
var errFormat = errors.New("the entry has a format that is not in force")

// checkFormat returns errFormat for an entry whose format is not in force.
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

// Propose implements journal.Proposer for the entries of this and other replicas. It blocks for EnqueueWait at most.
func (l *Leader) Propose(entry []byte) func(context.Context) error {
	if !l.leadership.Term().Own { // Raft would refuse it too, but only when its main loop gets to it
		l.transfers.observe(raft.ErrNotLeader)
		return func(context.Context) error { return raft.ErrNotLeader }
	}
	if err := checkFormat(entry, l.registry.Head().Format()); err != nil {
		return rpc.Failed(err)
	}
	return l.apply(entry)
}

// ProposeFor proposes a batch of another replica. It refuses an incarnation that the replica cannot
// have, because that would lock the replica out for ever.
func (l *Leader) ProposeFor(h fsm.Header, entry []byte) func(context.Context) error {
	if known, _ := l.registry.Head().Replica(h.Replica); !storage.CanFollow(known.Incarnation, h.Incarnation) {
		return rpc.Failed(fmt.Errorf("%w: incarnation %d cannot follow %d",
			rpc.ErrRefused, h.Incarnation, known.Incarnation))
	}
	return l.Propose(entry)
}

// apply proposes an entry without a look at its format.
func (l *Leader) apply(entry []byte) func(context.Context) error {
	future := l.raft.Apply(entry, EnqueueWait)
	return func(ctx context.Context) error {
		err := outcomeOf(ctx, future)
		l.transfers.observe(err)
		return err
	}
}

// outcomeOf waits until an entry is applied, and returns nil or the reason why the registry refused it. Any other error
// means that the entry may still be committed.
func outcomeOf(ctx context.Context, future raft.ApplyFuture) error {
	if err := await.Future(ctx, future); err != nil {
		return err
	}
	if refused, ok := future.Response().(RefusedEntry); ok {
		return refused.Err
	}
	return nil
}

// ProposeCommands commits the leader's commands, in as many log entries as needed. It blocks until they are applied. It
// returns false if that has failed. The caller then decides again from the registry's new state, and so does a new
// leader. A command that is committed twice has no effect the second time.
func (l *Leader) ProposeCommands(changes ...fsm.Change) bool {
	for len(changes) > 0 {
		n := commandsThatFit(changes)
		ctx, cancel := context.WithTimeout(context.Background(), journal.MaxCommitWait)
		err := l.Propose(fsm.EncodeCommands(changes[:n]...))(ctx)
		cancel()
		if err != nil {
			l.log.Warn("commands of the leader were not committed, and are tried again",
				"commands", len(changes), "error", err)
			return false
		}
		changes = changes[n:]
	}
	return true
}

// commandsThatFit returns how many of the commands go into one log entry. That is at least one.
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

// RefusedEntry is the state machine's response to an entry that the registry refused as a whole.
type RefusedEntry struct{ Err error }

// EnqueueWait is how long Propose waits for Raft's main loop to accept an entry. That loop may be
// writing to a slow disk.
const EnqueueWait = 3 * time.Second

// ServeJournal proposes the batches that another replica forwards, until the connection closes.
func (l *Leader) ServeJournal(c net.Conn, from port.Peer) {
	l.progress.noteReconnect()
	rpc.ServeJournal(c, from, l.ProposeFor)
}
