package raftnet

import (
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
)

const (
	// maxResponse bounds the size of a Raft response in bytes, because the library would read any
	// amount. Real responses have a few hundred bytes.
	maxResponse = 64 << 10
	// bulkBytes is the minimum size of a bulk request. The deadline of a bulk request is extended
	// while its data is moving. Heartbeats and votes are smaller, and keep their fixed deadline.
	bulkBytes = 512
	// maxBackoff bounds link.backoff.
	maxBackoff = 6
	// maxUnackedBackoff bounds the backoff that applies while TCP is retransmitting. A new connection
	// recovers from an outage sooner than an old connection whose retransmission timeout has grown.
	maxUnackedBackoff = 3
)

var errResponseTooLong = errors.New("response is too large")

// link holds the state of the bulk requests to one replica. The library sends these requests one at
// a time.
type link struct {
	// backoff is the number of times that the timeout is doubled. The backoff grows with each request
	// that times out. Such a request may have been making progress that the sender cannot see: a
	// proxy may have buffered it, or the replica may be writing it to a slow disk.
	backoff atomic.Int32
	// delivered counts the bytes that have reached the replica.
	delivered atomic.Int64
}

// raftConn is an outbound connection in the library's pool.
//
// The library sets one deadline for a whole call, so a request that needs more than that time to
// cross the link would fail every time. For bulk requests, raftConn restarts that timeout whenever
// data moves.
type raftConn struct {
	flow.ProgressConn
	stream *stream
	id     string
	link   *link
	// busy is set from the first write of a request until its response starts to arrive.
	busy atomic.Bool
	// read counts the bytes read since the last write.
	read atomic.Int64

	// The remaining fields describe the current call, and belong to the goroutine that makes it.
	timeout time.Duration
	size    int
	// counted is how many bytes of the current request have already been added to link.delivered.
	counted int
}

// SetDeadline implements net.Conn. The library calls it at the start of each call.
func (c *raftConn) SetDeadline(t time.Time) error {
	c.timeout = max(time.Until(t), 0)
	c.size = 0
	c.counted = 0
	c.Restart()
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn.
func (c *raftConn) Write(b []byte) (int, error) {
	c.busy.Store(true)
	c.read.Store(0)
	c.size += len(b)
	return c.transfer(c.ProgressConn.Write, b)
}

// Read implements net.Conn.
func (c *raftConn) Read(b []byte) (int, error) {
	n, err := c.transfer(c.Conn.Read, b)
	if n > 0 && c.busy.Swap(false) && c.isBulk() {
		c.recordResponse()
	}
	if c.read.Add(int64(n)) > maxResponse {
		return 0, errResponseTooLong
	}
	return n, err
}

func (c *raftConn) isBulk() bool { return c.size >= bulkBytes && c.timeout > 0 }

// transfer runs a read or a write, and extends the deadline while a bulk request makes progress.
func (c *raftConn) transfer(op func([]byte) (int, error), b []byte) (int, error) {
	if !c.isBulk() {
		return op(b)
	}
	c.extend(c.Poll())
	stop := c.Watch(c.extend)
	n, err := op(b)
	stop()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.link.backoff.Store(min(c.link.backoff.Load()+1, maxBackoff))
		c.DiscardUnsent()
	}
	return n, err
}

// extend moves the deadline to one timeout after the last progress.
func (c *raftConn) extend(p flow.Progress) {
	c.count(p.Written - p.Unacked)
	backoff := c.link.backoff.Load()
	if p.Unacked > 0 {
		backoff = min(backoff, maxUnackedBackoff)
	}
	_ = c.Conn.SetDeadline(p.MovedAt.Add(c.timeout << backoff))
}

// recordResponse records the response to a bulk request. The backoff is reduced if the response
// arrived within a quarter of the current timeout.
func (c *raftConn) recordResponse() {
	c.count(c.size)
	backoff := c.link.backoff.Load()
	if backoff > 0 && time.Since(c.MovedAt()) < (c.timeout<<backoff)/4 {
		c.link.backoff.Store(backoff - 1)
	}
}

// count records how many bytes of the current request have arrived.
func (c *raftConn) count(arrived int) {
	if arrived > c.counted {
		c.link.delivered.Add(int64(arrived - c.counted))
		c.counted = arrived
	}
}

// Close implements net.Conn.
func (c *raftConn) Close() error {
	c.stream.conns.Remove(c)
	return c.Conn.Close()
}
