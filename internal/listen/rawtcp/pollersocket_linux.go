//go:build !race

package rawtcp

import (
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// pollerSocket is a socket that waits in Go's network poller. Its deadlines are passed on only when necessary:
// net/http changes the deadlines several times per request, and each change updates a timer and may wake a thread.
type pollerSocket struct {
	syscall.RawConn
	tcp           *net.TCPConn
	input, output lazyDeadline
}

func newPollerSocket(tcp *net.TCPConn) (*pollerSocket, error) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil, err
	}
	return &pollerSocket{
		RawConn: raw,
		tcp:     tcp,
		input:   lazyDeadline{setTimer: tcp.SetReadDeadline},
		output:  lazyDeadline{setTimer: tcp.SetWriteDeadline},
	}, nil
}

// Read implements syscall.RawConn.
func (s *pollerSocket) Read(attempt func(fd uintptr) (done bool)) error {
	return s.input.enforce(func() error { return s.RawConn.Read(attempt) })
}

// Write implements syscall.RawConn.
func (s *pollerSocket) Write(attempt func(fd uintptr) (done bool)) error {
	return s.output.enforce(func() error { return s.RawConn.Write(attempt) })
}

func (s *pollerSocket) setReadDeadline(t time.Time) error { return s.input.set(t) }

func (s *pollerSocket) setWriteDeadline(t time.Time) error { return s.output.set(t) }

func (s *pollerSocket) close() error { return s.tcp.Close() }

// lazyDeadline is the deadline of one direction. While a call is in progress, the poller's timer is never later
// than the deadline. It may be earlier, and the call then starts again.
type lazyDeadline struct {
	setTimer func(time.Time) error

	mu       sync.Mutex
	deadline time.Time
	armedFor time.Time
	isInCall bool
}

func (d *lazyDeadline) set(deadline time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.deadline = deadline
	if !d.isInCall {
		return nil
	}
	return d.armIfEarlier()
}

// enforce runs call, which must wait in the poller. Calls must not overlap.
func (d *lazyDeadline) enforce(call func() error) error {
	for {
		if err := d.begin(); err != nil {
			return err
		}
		err := call()
		hasFired := errors.Is(err, os.ErrDeadlineExceeded)
		d.end(hasFired)
		if !hasFired {
			return err
		}
	}
}

func (d *lazyDeadline) begin() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if hasPassed(d.deadline) {
		return os.ErrDeadlineExceeded
	}
	d.isInCall = true
	return d.armIfEarlier()
}

func (d *lazyDeadline) end(hasFired bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isInCall = false
	if hasFired {
		d.armedFor = time.Time{}
		_ = d.setTimer(d.armedFor) // It fails only after Close, which the next call reports.
	}
}

// armIfEarlier sets the timer to the deadline if that is earlier. The caller must hold d.mu.
func (d *lazyDeadline) armIfEarlier() error {
	if d.deadline.IsZero() || (!d.armedFor.IsZero() && !d.deadline.Before(d.armedFor)) {
		return nil
	}
	d.armedFor = d.deadline
	return d.setTimer(d.armedFor)
}
