package logging

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// writeSize is the maximum size of a Write that combines several lines. Writes to a pipe are
	// atomic up to this size (PIPE_BUF), so the lines of different programs do not interleave.
	writeSize = 4096
	// keptSize is the capacity to which an idle buffer shrinks, and keptFor is how long the buffer
	// must stay empty before it shrinks. Only bursts of logging need more capacity.
	keptSize = 64 << 10
	keptFor  = 10 * time.Second
	// firstRetry and lastRetry are the first and the longest delay before a failed Write is tried again.
	firstRetry = 10 * time.Millisecond
	lastRetry  = time.Second
)

// Buffer queues log lines for a background goroutine, so that logging never waits for the
// underlying writer. Lines that do not fit are dropped, and replaced by one line that counts them.
// A failed Write is retried from where it stopped.
type Buffer struct {
	w     io.Writer
	limit int
	// wake is signaled when there may be lines to write.
	wake chan struct{}
	// closing is closed when Close is called. Later lines are rejected.
	closing chan struct{}
	// abandon is closed when Close stops waiting.
	abandon chan struct{}
	giveUp  sync.Once
	// done is closed when the goroutine has exited.
	done chan struct{}

	mu sync.Mutex
	// text holds complete lines. The goroutine has already taken text[:head].
	text []byte
	head int
	// drops counts the lines dropped since the last report.
	drops drops
	// full is set after a drop, and cleared once half of the buffer is free.
	full   bool
	closed bool
	// lost is set when the goroutine has given up writing.
	lost bool
	// dropLine formats the line that reports dropped lines.
	dropLine func(drops) []byte
}

// NewBuffer returns a buffer of at most limit bytes in front of w, and starts its goroutine. The caller must close
// it.
func NewBuffer(w io.Writer, limit int) *Buffer {
	b := &Buffer{
		w:        w,
		limit:    limit,
		wake:     make(chan struct{}, 1),
		closing:  make(chan struct{}),
		abandon:  make(chan struct{}),
		done:     make(chan struct{}),
		dropLine: drops.plain,
	}
	go b.run()
	return b
}

// Write implements io.Writer for a line without a level, which is treated as an error. It never blocks.
func (b *Buffer) Write(line []byte) (int, error) {
	if err := b.write(LevelFatal, line); err != nil {
		return 0, err
	}
	return len(line), nil
}

// write adds a line to the buffer, or drops it. It never waits for the writer, and fails only if the buffer is closed.
func (b *Buffer) write(level slog.Level, line []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return os.ErrClosed
	}
	if b.fits(level, len(line)) {
		b.writeDropLine()
		b.push(line)
	} else {
		b.full = true
		b.drops.add(level)
	}
	// Wake the writer even after a drop. An oversized line is dropped even if the buffer is empty,
	// and the idle writer must then report the drop.
	await.Wake(b.wake)
	return nil
}

// fits reports whether there is room for a line. The last eighth of the buffer is reserved for warnings
// and errors.
func (b *Buffer) fits(level slog.Level, size int) bool {
	after := len(b.text) - b.head + size
	if level >= slog.LevelWarn {
		return after <= b.limit
	}
	return !b.full && after <= b.limit-b.limit/8
}

// push appends a line. The caller holds the lock.
func (b *Buffer) push(line []byte) {
	if len(b.text)+len(line) > cap(b.text) && b.head > len(b.text)/2 {
		b.text = b.text[:copy(b.text, b.text[b.head:])]
		b.head = 0
	}
	b.text = append(b.text, line...)
	if len(line) == 0 || line[len(line)-1] != '\n' {
		b.text = append(b.text, '\n')
	}
}

// writeDropLine appends the line that reports drops, if there were any. The caller holds the lock.
func (b *Buffer) writeDropLine() {
	if b.drops.lines > 0 {
		b.push(b.dropLine(b.drops))
		b.drops = drops{}
	}
}

// setDropLine sets the function that formats the report of dropped lines.
func (b *Buffer) setDropLine(dropLine func(drops) []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dropLine = dropLine
}

// run writes until the buffer is closed and empty, or abandoned.
func (b *Buffer) run() {
	defer close(b.done)
	var piece []byte
	for {
		var ended bool
		piece, ended = b.take(piece[:0])
		if ended || !b.put(piece) {
			return
		}
		if len(piece) > 0 {
			continue
		}
		select {
		case <-b.wake:
		case <-b.closing:
		case <-time.After(keptFor):
			b.shrink()
		}
	}
}

// shrink frees the memory of an empty buffer.
func (b *Buffer) shrink() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.text) == 0 && cap(b.text) > keptSize {
		b.text = nil
	}
}

// take appends the next lines to the given slice. The second result is true once the buffer is
// closed and empty.
func (b *Buffer) take(piece []byte) (_ []byte, ended bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.text)-b.head <= b.limit/2 {
		b.full = false
		b.writeDropLine()
	}
	if b.head == len(b.text) {
		b.head, b.text = 0, b.text[:0]
		return piece, b.closed
	}
	n := wholeLines(b.text[b.head:])
	piece = append(piece, b.text[b.head:b.head+n]...)
	b.head += n
	return piece, false
}

// put writes the given bytes, retrying until all of them are written. It gives up and returns false
// when Close stops waiting, or on a permanent error after Close has been called.
func (b *Buffer) put(piece []byte) bool {
	for wait := firstRetry; len(piece) > 0; wait = min(2*wait, lastRetry) {
		n, err := b.w.Write(piece)
		if n = min(max(n, 0), len(piece)); n == len(piece) {
			return true
		}
		if n > 0 {
			piece, wait = piece[n:], firstRetry
		}
		temporary := err == nil || errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR)
		if !b.pause(wait, temporary) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.lost = true
			return false
		}
	}
	return true
}

// pause waits before a retry. It returns false if the put method should give up instead.
func (b *Buffer) pause(wait time.Duration, temporary bool) bool {
	closing := b.closing
	if temporary {
		closing = nil
	}
	select {
	case <-time.After(wait):
		return true
	case <-closing:
		return false
	case <-b.abandon:
		return false
	}
}

// ErrNotWritten is returned by Close if it gave up before all lines were written.
var ErrNotWritten = errors.New("log lines were not written")

// Close rejects new lines, flushes the buffer and stops the goroutine. It blocks for at most the
// given duration, and returns ErrNotWritten if lines remain. A goroutine that is blocked in a Write
// exits when that Write returns.
func (b *Buffer) Close(limit time.Duration) error {
	b.mu.Lock()
	if !b.closed {
		b.closed = true
		close(b.closing)
	}
	b.mu.Unlock()
	select {
	case <-b.done:
	case <-time.After(limit):
		b.giveUp.Do(func() { close(b.abandon) })
		return ErrNotWritten
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lost {
		return ErrNotWritten
	}
	return nil
}
