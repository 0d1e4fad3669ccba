package journal

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// MaxBatchChanges and MaxBatchBytes bound the changes of one entry of the log.
	MaxBatchChanges = 256
	MaxBatchBytes   = 128 << 10
	// MaxChangeBytes bounds an encoded change. Package fsm refuses an entry with a longer text, so it would hold up all
	// later changes for ever.
	MaxChangeBytes = 64 << 10
	// maxHeaderBytes is the space that an entry needs besides its changes.
	maxHeaderBytes = 128
	// maxQueuedBytes bounds the changes in the journal. Beyond it new ones are refused with
	// ErrOverloaded. Ends of sessions are always accepted, because there are no more of them than
	// connections.
	maxQueuedBytes = 64 << 20
)

// Journal is the queue of this replica's changes, which have consecutive numbers from 1 on. A change leaves it when the
// registry of this replica has applied it. Its methods may be called from any goroutine; only Wait blocks.
type Journal struct {
	Applied   await.Progress // number of the last change that is applied here
	Acked     atomic.Uint64  // greatest number that a client was answered OK for
	LateClose LateClose      // must be set before the first change

	mu          sync.Mutex
	id          string
	incarnation uint64
	queue       []queued // changes that are not applied
	first       uint64   // number of queue[0]
	sent        uint64   // number of the last change handed to Raft
	batching    batching
	bytes       int // of the changes in the queue
	shares      shares
	spare       []byte // memory for the next changes
	closed      bool
	lost        bool          // see SetLost
	unsent      chan struct{} // receives a value when there may be changes to send
	window      ackWindow
	ends        sessionEnds
}

// queued is one change in the journal.
type queued struct {
	change []byte
	owner  Completer // may be nil
	topic  concern
	asked  bool // counts in the share of a client
}

// Completer owns a change, and learns of its result.
type Completer interface {
	// Complete is called once, when the change with this number is applied. result is nil or the
	// registry's error. It must not block, nor call the journal.
	Complete(number uint64, result error)
}

// New returns the empty journal of one start of a replica. id is the replica's.
func New(id string, incarnation uint64) *Journal {
	return &Journal{
		id:          id,
		incarnation: incarnation,
		first:       1,
		unsent:      make(chan struct{}, 1),
		shares:      make(shares),
		ends:        sessionEnds{detaches: make(map[uint64]time.Time)},
		LateClose:   LateClose{After: CloseAge, Paused: func(time.Time) bool { return false }},
	}
}

// add queues a change and returns its number. It refuses a change that no entry may carry, because that would hold up
// all later ones.
func (j *Journal) add(c *fsm.Change, owner Completer, asked bool) (uint64, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	encoded := j.encode(c)
	if len(encoded) > MaxChangeBytes {
		return 0, api.ErrTooLarge
	}
	if err := fsm.CheckChange(encoded); err != nil {
		return 0, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if j.closed {
		return 0, api.ErrClosed
	}
	if j.bytes > maxQueuedBytes && c.Kind != fsm.KindCloseSession && c.Kind != fsm.KindDetach {
		return 0, api.ErrOverloaded
	}
	if asked {
		if !j.shares.allows(clientOf(owner), len(encoded), j.bytes) {
			return 0, api.ErrOverloaded
		}
		j.shares[clientOf(owner)] += len(encoded)
	}
	j.queue = append(j.queue, queued{encoded, owner, concernOf(c), asked})
	j.bytes += len(encoded)
	number := j.first + uint64(len(j.queue)) - 1
	j.ends.queued(number, c.Kind)
	// else the Sender waits for others
	if unsent := number - max(j.sent, j.first-1); unsent == 1 || unsent%MaxBatchChanges == 0 {
		j.wake()
	}
	return number, nil
}

// encode encodes a change. Many changes share one allocation, which is freed when all of them are applied.
func (j *Journal) encode(c *fsm.Change) []byte {
	const usual = 256 // bytes of a change; a longer one gets an allocation of its own
	if cap(j.spare) < usual {
		j.spare = make([]byte, 0, 64*usual)
	}
	encoded := fsm.AppendChange(j.spare, c)
	if len(encoded) <= cap(j.spare) {
		j.spare = encoded[len(encoded):]
	}
	return encoded[:len(encoded):len(encoded)]
}

// batch is an entry for the log with the changes from first to last.
type batch struct {
	first, last uint64
	entry       []byte
}

// next cuts the next batch of unsent changes. It returns false if there are fewer than least. known
// is the format of log entries in force; the batch has no newer kind. A Detach above that format
// waits until the format is known for a later time than that of the Detach. A replica that was
// paused or isolated may not have heard of a newer format.
func (j *Journal) next(known FormatAt, least int) (batch, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.detachLate()
	from := max(j.sent+1, j.first)
	start := int(from - j.first)
	if len(j.queue)-start < least && !j.batching.announce {
		return batch{}, false
	}
	n, size := start, 0
	for ; n < len(j.queue) && n-start < MaxBatchChanges; n++ {
		if n > start && size+len(j.queue[n].change) > MaxBatchBytes || j.outdated(n, known) {
			break
		}
		size += len(j.queue[n].change)
	}
	if n == start && n < len(j.queue) && !j.batching.announce {
		time.AfterFunc(resendPause, j.wake)
		return batch{}, false
	}
	j.batching.announce, j.batching.last = false, time.Now()
	h := fsm.Header{Replica: j.id, Incarnation: j.incarnation, First: from}
	j.sent = from + uint64(n-start) - 1
	changes := make([]byte, 0, size)
	for _, q := range j.queue[start:n] {
		start := len(changes)
		changes = append(changes, fsm.InFormat(q.change, known.Format)...)
		if kind := &changes[start]; fsm.Kind(*kind) == fsm.KindDetach && known.Format < fsm.KindDetach.Format() {
			*kind = byte(fsm.KindCloseSession) // as release 0.1.0 does
		}
	}
	entry := h.AppendEntry(make([]byte, 0, size+maxHeaderBytes), n-start, changes)
	return batch{first: from, last: j.sent, entry: entry}, true
}

// IsLost reports whether the registry counts this replica as lost.
func (j *Journal) IsLost() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lost
}

// SetLost records whether the registry counts this replica as lost. If so, a batch is sent even without changes, and
// again after each failure, because an applied batch shows that the replica lives.
func (j *Journal) SetLost(lost bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lost, j.batching.announce = lost, lost
	j.wake()
}

// wake makes the Sender look for changes. It does not block.
func (j *Journal) wake() {
	select {
	case j.unsent <- struct{}{}:
	default:
	}
}

// rewind marks all changes that are not applied as unsent.
func (j *Journal) rewind() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.sent, j.batching.announce = j.first-1, j.lost
	j.wake()
}

// Reopen changes the incarnation of the journal. It returns false, and does nothing, once a change has been applied.
func (j *Journal) Reopen(incarnation uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.first != 1 {
		return false
	}
	j.incarnation = incarnation
	return true
}

// Owns reports whether a batch of this replica id and incarnation comes from this journal.
func (j *Journal) Owns(id string, incarnation uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.id == id && j.incarnation == incarnation
}

// Incarnation returns the incarnation under which changes are sent.
func (j *Journal) Incarnation() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.incarnation
}

// Observe removes the changes up to last, because they are applied, and completes their owners. result returns the
// registry's error for a number.
func (j *Journal) Observe(last uint64, result func(number uint64) error) {
	j.mu.Lock()
	first := j.first
	n := min(int(last+1-min(first, last+1)), len(j.queue))
	done := j.queue[:n]
	j.queue = j.queue[n:]
	for _, q := range done {
		j.bytes -= len(q.change)
		if q.asked {
			j.shares.done(clientOf(q.owner), len(q.change))
		}
	}
	j.first += uint64(n)
	j.ends.applied(j.first - 1)
	if n > 0 {
		j.Applied.Set(j.first - 1)
		j.window.release(j.first - 1 + MaxUnapplied)
	}
	j.mu.Unlock()
	for i, q := range done {
		if q.owner != nil {
			q.owner.Complete(first+uint64(i), result(first+uint64(i)))
		}
	}
	clear(done) // frees the changes, because the queue keeps its array
}

// Ack records that a client is answered OK for the changes up to number, so that reads wait for them.
func (j *Journal) Ack(number uint64) {
	for {
		old := j.Acked.Load()
		if old >= number || j.Acked.CompareAndSwap(old, number) {
			return
		}
	}
}

// Wait blocks until the change with this number is applied here. It returns the error of the
// context if that ends first.
func (j *Journal) Wait(ctx context.Context, number uint64) error {
	if j.Applied.Load() < number {
		j.Hurry(number)
	}
	return j.Applied.Wait(ctx, number)
}

// FlushWait is how long Flush waits. It is long enough for an election.
const FlushWait = 2 * time.Second

// Flush waits, for FlushWait at most, until the changes are applied that clients were answered OK for.
func (j *Journal) Flush(log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), FlushWait)
	defer cancel()
	if err := j.Wait(ctx, j.Acked.Load()); err != nil {
		log.Warn("stopping with changes that are not committed: their nsqds register again", "changes", j.Length())
	}
}

// Length returns the number of changes that are not applied.
func (j *Journal) Length() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.queue)
}

// Close makes the journal refuse further changes with ErrClosed. Queued ones are still sent.
func (j *Journal) Close() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.closed = true
}
