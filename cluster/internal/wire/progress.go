package wire

import (
	"net"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/platform"
)

const (
	// writeChunk is the most that a progressConn writes at once. Where the operating system does not
	// report acknowledgements, a completed write is the only sign of progress.
	writeChunk = 16 << 10
	// progressPoll is how often a blocked sender checks whether its data is moving.
	progressPoll = 100 * time.Millisecond
)

// progressConn tracks whether the data written to a connection is reaching the peer. A write returns
// as soon as the kernel has buffered the data, which on a narrow link is long before it arrives, so
// progressConn also watches TCP's acknowledgements.
type progressConn struct {
	net.Conn

	mu   sync.Mutex
	last progress
}

// progress is the state of the data written to a progressConn.
type progress struct {
	written int
	// unacked is the part of the written data that is known not to have arrived yet.
	unacked int
	// movedAt is when a write last completed or unacked last changed.
	movedAt time.Time
}

// Write implements net.Conn.
func (c *progressConn) Write(b []byte) (int, error) {
	sent := 0
	for sent < len(b) {
		n, err := c.Conn.Write(b[sent:min(len(b), sent+writeChunk)])
		sent += n
		if err != nil {
			return sent, err
		}
		c.mu.Lock()
		c.last.written += n
		c.last.movedAt = time.Now()
		c.mu.Unlock()
	}
	return sent, nil
}

// restart begins a new request on a connection whose earlier requests have all been answered.
func (c *progressConn) restart() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = progress{movedAt: time.Now()}
}

// movedAt returns the time of the last known progress.
func (c *progressConn) movedAt() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last.movedAt
}

// poll returns the current progress.
func (c *progressConn) poll() progress {
	unacked := platform.Unacked(socketOf(c.Conn))
	c.mu.Lock()
	defer c.mu.Unlock()
	if unacked != c.last.unacked {
		c.last.unacked = unacked
		c.last.movedAt = time.Now()
	}
	return c.last
}

// watch calls report with the progress every progressPoll. No call begins or runs after stop has
// returned. report must not block.
func (c *progressConn) watch(report func(progress)) (stop func()) {
	var (
		mu      sync.Mutex
		timer   *time.Timer
		stopped bool
	)
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(progressPoll, func() {
		mu.Lock()
		defer mu.Unlock()
		if !stopped {
			report(c.poll())
			timer.Reset(progressPoll)
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		stopped = true
		timer.Stop()
	}
}

// discardUnsent makes Close drop the data that the kernel still holds. It would otherwise compete
// with the next attempt for the same link.
func (c *progressConn) discardUnsent() {
	if tcp, ok := socketOf(c.Conn).(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
}
