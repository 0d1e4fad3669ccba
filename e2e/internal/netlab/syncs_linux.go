package netlab

import (
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// These constants come from linux/seccomp.h, because golang.org/x/sys/unix lacks them.
const (
	retUserNotif = 0x7fc00000
	retAllow     = 0x7fff0000
	notifRecv    = 0xc0502100
	notifSend    = 0xc0182101
	flagContinue = 1
)

// notice is struct seccomp_notif, which describes a blocked system call.
type notice struct {
	id         uint64
	pid, flags uint32
	data       [8]uint64
}

// reply is struct seccomp_notif_resp.
type reply struct {
	id    uint64
	value int64
	err   int32
	flags uint32
}

// checkSyncs returns an error if syncs cannot be delayed on this host.
func checkSyncs() error {
	failed := make(chan error)
	onOwnThread(func() {
		calls, err := filterSyncs()
		if err == nil {
			err = calls.Close()
		}
		failed <- err
	})
	return <-failed
}

// start launches a program with delayed syncs. A child inherits the seccomp filter of the thread
// that starts it, but is also killed when that thread exits (see subprocess.DieWithParent). The
// thread is therefore kept alive until the program has exited.
func (s *syncs) start(launch func() (*subprocess.Process, error)) (p *subprocess.Process, err error) {
	started := make(chan struct{})
	onOwnThread(func() {
		calls, failed := filterSyncs()
		if failed != nil {
			err = failed
			close(started)
			return
		}
		defer calls.Close()
		own, failed := launch()
		p, err = own, failed
		close(started)
		if failed == nil {
			go s.serve(calls, own)
			<-own.Exited
		}
	})
	<-started
	return p, err
}

// onOwnThread runs f on a dedicated thread that exits when f returns. The thread must have no child
// processes, because they would be killed when it exits. onOwnThread does not wait for f.
func onOwnThread(f func()) {
	found := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		if children, err := os.ReadFile("/proc/thread-self/children"); err == nil && len(children) > 0 {
			// This thread has child processes, so try again. The new goroutine gets a different
			// thread, because this one is still locked.
			onOwnThread(f)
			runtime.UnlockOSThread()
			close(found)
			return
		}
		close(found)
		f()
	}()
	<-found
}

// filterSyncs installs a seccomp filter on this thread and its future children. The filter blocks
// each sync call until the call is released through the returned file.
func filterSyncs() (*os.File, error) {
	filter := []unix.SockFilter{
		// Load the system call number.
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FDATASYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FSYNC, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: retAllow},
		{Code: unix.BPF_RET | unix.BPF_K, K: retUserNotif},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// WAIT_KILLABLE_RECV keeps Go's preemption signals from restarting a blocked call.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("%w: filter system calls: %w", ErrNotPermitted, errno)
	}
	// Make the descriptor non-blocking, so that Close interrupts a read.
	err := unix.SetNonblock(int(fd), true)
	return os.NewFile(fd, "seccomp"), err
}

// serve releases each blocked sync after its delay, until the notification file is closed.
func (s *syncs) serve(calls *os.File, p *subprocess.Process) {
	raw, err := calls.SyscallConn()
	for err == nil {
		var n notice
		err = raw.Read(func(fd uintptr) bool { return receive(fd, &n) })
		if err == nil {
			go func() {
				s.wait(p)
				response := reply{id: n.id, flags: flagContinue}
				// Control fails if the program has exited.
				_ = raw.Control(func(fd uintptr) {
					_, _, _ = unix.Syscall(unix.SYS_IOCTL, fd, notifSend, uintptr(unsafe.Pointer(&response)))
				})
			}()
		}
	}
}

// receive fetches a blocked call into n, and reports whether there was one.
func receive(fd uintptr, n *notice) bool {
	ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	if err != nil || ready == 0 {
		return false
	}
	*n = notice{}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, notifRecv, uintptr(unsafe.Pointer(n)))
	return errno == 0
}
