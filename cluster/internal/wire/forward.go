package wire

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/wire/intake"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// A replica sends its batches to the leader over one connection, and gets the answers in the same order:
//
//	request: length (4 bytes, big-endian) | entry
//	answer:  code byte | number (8 bytes, big-endian)
//
// The number belongs to the code: the change that the registry expects, or the incarnation that it knows.
const (
	answerOK          byte = 0
	answerUnknown     byte = 1 // the batch may be in the log or not
	answerGap         byte = 2
	answerIncarnation byte = 3
	answerNotOpen     byte = 4
	answerRefused     byte = 5 // the batch will never be in the log, because the leader cannot decode it
	answerLength           = 9

	// maxForwarded bounds the unanswered batches on one connection.
	maxForwarded = 8
	// forwardTimeout is how long a write, or a batch on its way to the leader, may go without progress.
	forwardTimeout = 2 * time.Second
	// outcomeTimeout bounds the leader's wait for the outcome of a batch. The sender gives up
	// earlier unless commits are slow.
	outcomeTimeout = 10 * time.Second
	// batchTime bounds the silence within a batch. The sender gives up after forwardTimeout.
	batchTime = 5 * time.Second
	// lostBatchAge is how long a lost batch counts. By then the next attempt has timed out too.
	lostBatchAge = outcomeTimeout + 2*forwardTimeout
)

var (
	errForward = errors.New("batch was not committed by the leader")
	// ErrRefused is the outcome of a batch that the leader cannot decode, that is not of its
	// sender, or whose incarnation the sender cannot have.
	ErrRefused = errors.New("batch is refused by the leader: is it of an older version?")
)

// encodeAnswer encodes the outcome of a batch.
func encodeAnswer(err error) [answerLength]byte {
	var a [answerLength]byte
	var gap *fsm.GapError
	var fenced *fsm.IncarnationError
	switch {
	case err == nil:
	case errors.As(err, &gap):
		a[0] = answerGap
		binary.BigEndian.PutUint64(a[1:], gap.Expected)
	case errors.As(err, &fenced):
		a[0] = answerIncarnation
		binary.BigEndian.PutUint64(a[1:], fenced.Known)
	case errors.Is(err, fsm.ErrNotOpen):
		a[0] = answerNotOpen
	case errors.Is(err, ErrRefused):
		a[0] = answerRefused
	default:
		a[0] = answerUnknown
	}
	return a
}

// decodeAnswer returns the outcome that encodeAnswer has encoded.
func decodeAnswer(a [answerLength]byte) error {
	n := binary.BigEndian.Uint64(a[1:])
	switch a[0] {
	case answerOK:
		return nil
	case answerGap:
		return &fsm.GapError{Expected: n}
	case answerIncarnation:
		return &fsm.IncarnationError{Known: n}
	case answerNotOpen:
		return fsm.ErrNotOpen
	case answerRefused:
		return ErrRefused
	default:
		return errForward
	}
}

// Forwarder sends batches to one leader. Any failure closes its connection; the caller then dials again.
type Forwarder struct {
	Leader string        // id of the leader
	Ended  chan struct{} // closed when the connection is

	conn  *progressConn
	mu    sync.Mutex      // held during a write, so that queue has the order of the batches
	queue chan chan error // one for each unanswered batch

	// lost is where the Forwarder records that a batch did not arrive: see Port.LosesBatches.
	lost *atomic.Pointer[time.Time]
}

// DialLeader connects to the leader with this id. It blocks for greetingTimeout at most.
func (p *Port) DialLeader(ctx context.Context, id string) (*Forwarder, error) {
	c, err := p.Reach(ctx, KindJournal, id)
	if err != nil {
		return nil, err
	}
	f := newForwarder(id, c, &p.batchLost)
	p.wg.Go(f.Read)
	return f, nil
}

// LosesBatches reports whether the last attempt to forward a batch timed out before the data had
// reached the leader's machine, as in an MTU black hole.
func (p *Port) LosesBatches() bool {
	at := p.batchLost.Load()
	return at != nil && time.Since(*at) < lostBatchAge
}

// NewForwarder returns a Forwarder over a connection. The caller must run Read.
func NewForwarder(leader string, c net.Conn) *Forwarder {
	return newForwarder(leader, c, new(atomic.Pointer[time.Time]))
}

func newForwarder(leader string, c net.Conn, lost *atomic.Pointer[time.Time]) *Forwarder {
	return &Forwarder{
		Leader: leader,
		Ended:  make(chan struct{}),
		conn:   &progressConn{Conn: c},
		queue:  make(chan chan error, maxForwarded),
		lost:   lost,
	}
}

// Propose sends an entry. It blocks while too many are unanswered. The returned function blocks
// until the outcome is known or the context is canceled, which closes the connection. The context's
// deadline does not apply while batches are still moving towards the leader, because sending them
// again would take as long.
func (f *Forwarder) Propose(entry []byte) func(context.Context) error {
	answer := make(chan error, 1)
	f.mu.Lock()
	defer f.mu.Unlock()
	select {
	case f.queue <- answer:
	case <-f.Ended:
		return Failed(errForward)
	}
	frame := append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(entry)), uint32(len(entry))), entry...)
	if err := f.write(frame); err != nil {
		f.abort()
		return Failed(fmt.Errorf("send batch: %w", err))
	}
	return func(ctx context.Context) error { return f.await(ctx, answer) }
}

// write sends a frame. It fails when no data has moved for forwardTimeout.
func (f *Forwarder) write(frame []byte) error {
	due := time.Now().Add(forwardTimeout)
	_ = f.conn.SetWriteDeadline(due)
	defer f.conn.watch(func(p progress) {
		if later := p.movedAt.Add(forwardTimeout); later.After(due) {
			_ = f.conn.SetWriteDeadline(later)
		}
	})()
	_, err := f.conn.Write(frame)
	return err
}

// await returns the outcome of a batch: see Propose.
func (f *Forwarder) await(ctx context.Context, answer <-chan error) error {
	poll := time.NewTicker(progressPoll)
	defer poll.Stop()
	for done := ctx.Done(); ; {
		select {
		case err := <-answer:
			return err
		case <-f.Ended:
			return errForward
		case <-done:
			done = nil
		case <-poll.C:
		}
		moving := time.Since(f.conn.poll().movedAt) < forwardTimeout
		if err := ctx.Err(); errors.Is(err, context.Canceled) || (err != nil && !moving) {
			f.abort()
			return err
		}
	}
}

// abort closes a connection on which the leader does not respond.
func (f *Forwarder) abort() {
	if f.conn.poll().unacked > 0 {
		now := time.Now()
		f.lost.Store(&now)
	}
	f.conn.discardUnsent()
	f.Close()
}

// Failed returns a function that returns err, for a batch that was not sent.
func Failed(err error) func(context.Context) error {
	return func(context.Context) error { return err }
}

// Read receives the answers until the connection closes.
func (f *Forwarder) Read() {
	defer close(f.Ended)
	defer func() { _ = f.conn.Close() }()
	r := bufio.NewReader(f.conn)
	for {
		var a [answerLength]byte
		if _, err := io.ReadFull(r, a[:]); err != nil {
			return
		}
		select {
		case waiting := <-f.queue:
			f.lost.Store(nil)
			waiting <- decodeAnswer(a)
		default:
			return // an answer without a batch
		}
	}
}

// Alive reports whether the connection is open.
func (f *Forwarder) Alive() bool {
	select {
	case <-f.Ended:
		return false
	default:
		return true
	}
}

// Close closes the connection.
func (f *Forwarder) Close() { _ = f.conn.Close() }

// ServeJournal proposes the batches that another replica sends, and answers them, both in order, until the connection
// closes. It refuses an entry that it cannot decode, because in the log that would end every replica.
func ServeJournal(c net.Conn, from Peer, propose func(fsm.Header, []byte) func(context.Context) error) {
	waits := make(chan func(context.Context) error, maxForwarded)
	var wg sync.WaitGroup
	wg.Go(func() { answerBatches(c, waits) })
	defer wg.Wait()
	defer func() { _ = c.Close() }()
	defer close(waits)
	paced := intake.NewPacedReader(c)
	r := bufio.NewReader(paced)
	for {
		if _, err := r.Peek(1); err != nil { // may take for ever
			return
		}
		paced.Begin(batchTime)
		entry, err := readBatch(r)
		if err != nil {
			return
		}
		paced.End()
		h, err := fsm.CheckBatch(entry)
		if err != nil || h.Replica != from.ID {
			waits <- Failed(ErrRefused)
			continue
		}
		waits <- propose(h, entry)
	}
}

// readBatch reads one request. It checks the length before it allocates memory.
func readBatch(r io.Reader) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n > fsm.MaxEntryBytes {
		return nil, fmt.Errorf("read batch: %d bytes", n)
	}
	entry := make([]byte, n)
	_, err := io.ReadFull(r, entry)
	return entry, err
}

// answerBatches waits for the outcome of each batch and sends it.
func answerBatches(c net.Conn, waits <-chan func(context.Context) error) {
	for wait := range waits {
		ctx, cancel := context.WithTimeout(context.Background(), outcomeTimeout)
		a := encodeAnswer(wait(ctx))
		cancel()
		_ = c.SetWriteDeadline(time.Now().Add(forwardTimeout))
		if _, err := c.Write(a[:]); err != nil {
			_ = c.Close() // the reader ends, and closes waits
		}
	}
}
