//go:build !race

package rawtcp

import (
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxUnannounced is the size of the largest buffer that is read or written without notifying the Go
// scheduler. A goroutine cannot be preempted during such a call, so the copy must be short.
const maxUnannounced = 64 << 10

// direction is the reading or the writing half of a connection. It holds the state of the transfer
// in progress, because a closure would cost an allocation per call.
type direction struct {
	// tryOnce holds the receive or the send method. That method returns false if the caller must
	// wait until the socket is ready.
	tryOnce func(fd uintptr) bool

	mu    sync.Mutex // held for a whole transfer
	buf   []byte
	done  int // bytes transferred so far
	errno syscall.Errno
}

// transfer reads into p or writes p, depending on the direction. rawIO is the Read or Write method
// of a syscall.RawConn.
func (d *direction) transfer(p []byte, rawIO func(attempt func(fd uintptr) bool) error) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.buf = p
	d.done = 0
	err := rawIO(d.tryOnce)
	d.buf = nil
	if err == nil && d.errno != 0 {
		err = d.errno
	}
	return d.done, err
}

func (d *direction) receive(fd uintptr) bool { return d.call(unix.SYS_RECVFROM, fd, 0) }

func (d *direction) send(fd uintptr) bool {
	for d.call(unix.SYS_SENDTO, fd, unix.MSG_NOSIGNAL) {
		if d.errno != 0 || d.done == len(d.buf) {
			return true
		}
	}
	return false
}

// call makes one system call on the remainder of the buffer. If the socket is not ready, it returns
// false.
func (d *direction) call(trap, fd, flags uintptr) bool {
	rest := d.buf[d.done:]
	start, size := unsafe.Pointer(&rest[0]), uintptr(len(rest))
	var n uintptr
	for d.errno = unix.EINTR; d.errno == unix.EINTR; {
		if size <= maxUnannounced {
			n, _, d.errno = syscall.RawSyscall6(trap, fd, uintptr(start), size, flags, 0, 0)
		} else {
			n, _, d.errno = syscall.Syscall6(trap, fd, uintptr(start), size, flags, 0, 0)
		}
	}
	switch d.errno {
	case 0:
		d.done += int(n)
	case unix.EAGAIN:
		return false
	}
	return true
}
