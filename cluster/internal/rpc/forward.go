package rpc

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// A replica sends its batches to the leader over one connection, and gets the answers in the same order:
//
//	request: length (4 bytes, big-endian) | entry
//	answer:  code byte | number (8 bytes, big-endian)
//
// The number belongs to the code: the change that the registry expects, or the incarnation that it knows.
const (
	resultOK          byte = 0
	resultUnknown     byte = 1 // the batch may be in the log or not
	resultGap         byte = 2
	resultIncarnation byte = 3
	resultNotOpen     byte = 4
	resultRejected    byte = 5 // the batch will never be in the log, because the leader cannot decode it
	resultLength           = 9

	// maxForwarded bounds the unanswered batches on one connection.
	maxForwarded = 8
	// forwardTimeout is how long a write, or a batch on its way to the leader, may go without progress.
	forwardTimeout = 2 * time.Second
	// outcomeTimeout bounds the leader's wait for the outcome of a batch. The sender gives up
	// earlier unless commits are slow.
	outcomeTimeout = 10 * time.Second
	// batchStall bounds the silence within a batch. The sender gives up after forwardTimeout.
	batchStall = 5 * time.Second
	// lostBatchAge is how long a lost batch counts. By then the next attempt has timed out too.
	lostBatchAge = outcomeTimeout + 2*forwardTimeout
)

var (
	errNotCommitted = errors.New("batch was not committed by the leader")
	// ErrRefused is the outcome of a batch that the leader cannot decode, that is not of its
	// sender, or whose incarnation the sender cannot have.
	ErrRefused = errors.New("batch is refused by the leader: is it of an older version?")
)

// encodeResult encodes the outcome of a batch.
func encodeResult(err error) [resultLength]byte {
	var a [resultLength]byte
	var gap *fsm.GapError
	var fenced *fsm.IncarnationError
	switch {
	case err == nil:
	case errors.As(err, &gap):
		a[0] = resultGap
		binary.BigEndian.PutUint64(a[1:], gap.Expected)
	case errors.As(err, &fenced):
		a[0] = resultIncarnation
		binary.BigEndian.PutUint64(a[1:], fenced.Known)
	case errors.Is(err, fsm.ErrNotOpen):
		a[0] = resultNotOpen
	case errors.Is(err, ErrRefused):
		a[0] = resultRejected
	default:
		a[0] = resultUnknown
	}
	return a
}

// decodeResult returns the outcome that encodeResult has encoded.
func decodeResult(a [resultLength]byte) error {
	n := binary.BigEndian.Uint64(a[1:])
	switch a[0] {
	case resultOK:
		return nil
	case resultGap:
		return &fsm.GapError{Expected: n}
	case resultIncarnation:
		return &fsm.IncarnationError{Known: n}
	case resultNotOpen:
		return fsm.ErrNotOpen
	case resultRejected:
		return ErrRefused
	default:
		return errNotCommitted
	}
}

// Forwarder sends batches to one leader. Any failure closes its connection; the caller then dials again.
type Forwarder struct {
	done  chan struct{}
	conn  *flow.ProgressConn
	mu    await.Mutex     // held during a write, so that queue has the order of the batches
	queue chan chan error // one for each unanswered batch

	// lost is where the Forwarder records that a batch did not arrive: see Port.LosesBatches.
	lost *atomic.Pointer[time.Time]
}

// DialLeader connects to the leader with this id. It blocks for port.HandshakeTimeout at most.
func (c *Client) DialLeader(ctx context.Context, id string) (*Forwarder, error) {
	conn, err := c.port.Dial(ctx, port.KindJournal, id)
	if err != nil {
		return nil, err
	}
	f := newForwarder(conn, &c.batchLost)
	c.wg.Go(f.readResults)
	return f, nil
}

// LosesBatches reports whether the last attempt to forward a batch timed out before the data had
// reached the leader's machine, as in an MTU black hole.
func (c *Client) LosesBatches() bool {
	at := c.batchLost.Load()
	return at != nil && time.Since(*at) < lostBatchAge
}

func newForwarder(c net.Conn, lost *atomic.Pointer[time.Time]) *Forwarder {
	return &Forwarder{
		done:  make(chan struct{}),
		conn:  &flow.ProgressConn{Conn: c},
		queue: make(chan chan error, maxForwarded),
		lost:  lost,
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
	case <-f.done:
		return Failed(errNotCommitted)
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
	defer f.conn.Watch(func(p flow.Progress) {
		if later := p.MovedAt.Add(forwardTimeout); later.After(due) {
			_ = f.conn.SetWriteDeadline(later)
		}
	})()
	_, err := f.conn.Write(frame)
	return err
}

// await returns the outcome of a batch: see Propose.
func (f *Forwarder) await(ctx context.Context, answer <-chan error) error {
	poll := time.NewTicker(flow.PollInterval)
	defer poll.Stop()
	for done := ctx.Done(); ; {
		select {
		case err := <-answer:
			return err
		case <-f.done:
			return errNotCommitted
		case <-done:
			done = nil
		case <-poll.C:
		}
		moving := time.Since(f.conn.Poll().MovedAt) < forwardTimeout
		if err := ctx.Err(); errors.Is(err, context.Canceled) || (err != nil && !moving) {
			f.abort()
			return err
		}
	}
}

// abort closes a connection on which the leader does not respond.
func (f *Forwarder) abort() {
	if f.conn.Poll().Unacked > 0 {
		now := time.Now()
		f.lost.Store(&now)
	}
	f.conn.DiscardUnsent()
	f.Close()
}

// Failed returns a function that returns err, for a batch that was not sent.
func Failed(err error) func(context.Context) error {
	return func(context.Context) error { return err }
}

// readResults receives the answers until the connection closes.
func (f *Forwarder) readResults() {
	defer close(f.done)
	defer func() { _ = f.conn.Close() }()
	r := bufio.NewReader(f.conn)
	for {
		var a [resultLength]byte
		if _, err := io.ReadFull(r, a[:]); err != nil {
			return
		}
		select {
		case waiting := <-f.queue:
			f.lost.Store(nil)
			waiting <- decodeResult(a)
		default:
			return // an answer without a batch
		}
	}
}

// Done returns a channel that is closed once the connection is.
func (f *Forwarder) Done() <-chan struct{} { return f.done }

// Alive reports whether the connection is open.
func (f *Forwarder) Alive() bool {
	select {
	case <-f.done:
		return false
	default:
		return true
	}
}

// Close closes the connection.
func (f *Forwarder) Close() { _ = f.conn.Close() }
