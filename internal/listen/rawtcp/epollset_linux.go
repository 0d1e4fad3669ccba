//go:build !race

package rawtcp

import (
	"errors"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// epollSet is an epoll set that a goroutine can wait for in Go's network poller.
//
// That poller wakes a thread for every event on its descriptors, even if no goroutine is waiting. So
// the set is nested in an outer set, which can be muted, and only the outer set is in the poller.
type epollSet struct {
	fd       int
	outerFD  int
	outer    *os.File
	rawOuter syscall.RawConn
}

func newEpollSet() (*epollSet, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	outerFD, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	// NewFile gives only non-blocking descriptors to the network poller.
	errNonblock := unix.SetNonblock(outerFD, true)
	errAdd := unix.EpollCtl(outerFD, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN})
	s := &epollSet{fd: fd, outerFD: outerFD, outer: os.NewFile(uintptr(outerFD), "epoll")}
	s.rawOuter, err = s.outer.SyscallConn()
	// Setting a deadline fails if the network poller has not accepted the outer set.
	if err := errors.Join(err, errNonblock, errAdd, s.outer.SetReadDeadline(time.Time{})); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *epollSet) add(fd int, events uint32) error {
	return unix.EpollCtl(s.fd, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)})
}

// remove is needed because closing a descriptor leaves it in the set while a forked child has a copy.
func (s *epollSet) remove(fd int) { _ = unix.EpollCtl(s.fd, unix.EPOLL_CTL_DEL, fd, nil) }

// poll moves pending events to buffer, and returns them. It does not block, so it cannot be interrupted.
func (s *epollSet) poll(buffer []unix.EpollEvent) []unix.EpollEvent {
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT,
		uintptr(s.fd), uintptr(unsafe.Pointer(&buffer[0])), uintptr(len(buffer)), 0, 0, 0)
	if errno != 0 {
		return nil
	}
	return buffer[:n]
}

// watch calls drain now and whenever new events arrive, until interrupt is called. drain must poll until no event
// is left.
func (s *epollSet) watch(drain func()) {
	_ = s.rawOuter.Read(func(uintptr) (done bool) {
		drain()
		return false
	})
}

func (s *epollSet) interrupt() { _ = s.outer.SetReadDeadline(time.Unix(1, 0)) }

// mute keeps events from waking a thread, until unmute is called.
func (s *epollSet) mute() { s.setOuterEvents(0) }

// unmute may not report the events that arrived meanwhile, so the caller must poll afterwards.
func (s *epollSet) unmute() { s.setOuterEvents(unix.EPOLLIN) }

func (s *epollSet) setOuterEvents(events uint32) {
	// Modifying an existing entry allocates nothing, and so cannot fail.
	_ = unix.EpollCtl(s.outerFD, unix.EPOLL_CTL_MOD, s.fd, &unix.EpollEvent{Events: events})
}

// close must not be called before watch has returned.
func (s *epollSet) close() { _, _ = s.outer.Close(), unix.Close(s.fd) }
