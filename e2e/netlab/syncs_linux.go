package netlab

import (
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// From linux/seccomp.h; golang.org/x/sys/unix lacks them.
const (
	retUserNotif = 0x7fc00000
	retAllow     = 0x7fff0000
	notifRecv    = 0xc0502100
	notifSend    = 0xc0182101
	flagContinue = 1
)

// notice is struct seccomp_notif: a call that waits for an answer.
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

// checkSyncs returns nil if syncs can be delayed here.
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

// start starts a program whose syncs wait for s. A program has the seccomp filter of the thread that starts it. The
// kernel ends it with that thread (see subprocess.DieWithParent).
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

// onOwnThread runs f on a thread that runs nothing else and then ends. It has no child, because a child would end with
// it. onOwnThread returns when it has found the thread.
func onOwnThread(f func()) {
	found := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		if children, err := os.ReadFile("/proc/thread-self/children"); err == nil && len(children) > 0 {
			onOwnThread(f) // on another one, because this one is locked
			runtime.UnlockOSThread()
			close(found)
			return
		}
		close(found)
		f()
	}()
	<-found
}

// filterSyncs makes the syncs of this thread, and of programs that it starts, wait for an answer through a file.
func filterSyncs() (*os.File, error) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FDATASYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FSYNC, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: retAllow},
		{Code: unix.BPF_RET | unix.BPF_K, K: retUserNotif},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// Go's signals for preemption must not restart a call that waits.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("%w: filter system calls: %w", ErrNotPermitted, errno)
	}
	err := unix.SetNonblock(int(fd), true) // so that reads of the file end when it is closed
	return os.NewFile(fd, "seccomp"), err
}

// serve lets each sync go on after its delay, until the program has ended.
func (s *syncs) serve(calls *os.File, p *subprocess.Process) {
	raw, err := calls.SyscallConn()
	for err == nil {
		var n notice
		err = raw.Read(func(fd uintptr) bool { return receive(fd, &n) })
		if err == nil {
			go func() {
				s.wait(p)
				answer := reply{id: n.id, flags: flagContinue}
				_ = raw.Control(func(fd uintptr) { // fails if the program has ended
					_, _, _ = unix.Syscall(unix.SYS_IOCTL, fd, notifSend, uintptr(unsafe.Pointer(&answer)))
				})
			}()
		}
	}
}

// receive reports whether a call was waiting.
func receive(fd uintptr, n *notice) bool {
	ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	if err != nil || ready == 0 {
		return false
	}
	*n = notice{}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, notifRecv, uintptr(unsafe.Pointer(n)))
	return errno == 0
}
