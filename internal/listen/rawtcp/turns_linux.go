//go:build !race

package rawtcp

import (
	"errors"
	"net"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// readsPerRound is how many connections may read before the network poller must have caught up. A smaller
	// number shortens the wait of other sockets, and costs more polls.
	readsPerRound = 16
	// Each roundTime of CPU time that the process uses meanwhile adds readsPerRound to the next round, so that the
	// other sockets cannot starve these connections. Elapsed time would also count other processes.
	roundTime = 2 * time.Millisecond
	// gatherTime is how long the commands of a large crowd may collect. Waking a thread for each of them would cost
	// a tenth more CPU time. The smallest such crowd can still send 128,000 commands per second.
	gatherTime = 2 * time.Millisecond
)

// turns keeps the clients of one listener from delaying the other sockets of the process.
//
// Go's network poller wakes goroutines in the order in which their sockets became ready. If a thousand clients each
// send a command as soon as they have the previous response, any other socket waits for a thousand commands. So
// these connections wait in an epoll set of their own, and only a few of them are woken at a time.
type turns struct {
	set  *epollSet
	done chan struct{}

	// These fields belong to the goroutine that wakes the sockets.
	others *yielder
	crowd  crowd
	events [readsPerRound]unix.EpollEvent

	mu sync.Mutex
	// sockets maps a descriptor to its socket.
	sockets map[int]*turnSocket
	// isReleased is set once no socket may be added. The turns end when the last one is closed.
	isReleased bool
}

func newTurns() (*turns, error) {
	set, err := newEpollSet()
	if err != nil {
		return nil, err
	}
	others, err := newYielder()
	if err != nil {
		set.close()
		return nil, err
	}
	t := &turns{set: set, done: make(chan struct{}), others: others, sockets: make(map[int]*turnSocket)}
	go t.run()
	return t, nil
}

func (t *turns) run() {
	defer close(t.done)
	defer t.set.close()
	defer t.others.close()
	t.set.watch(func() { serveCrowds(t.set, t.runRounds, t.isCrowded) })
}

func (t *turns) isCrowded() bool { return t.crowd.isLarge(time.Now()) && !t.isUnused() }

// serveCrowds drains the set, and does so at intervals for as long as it is crowded.
func serveCrowds(set *epollSet, drain func(), isCrowded func() bool) {
	drain()
	for isCrowded() {
		set.mute()
		for isCrowded() {
			time.Sleep(gatherTime)
			drain()
		}
		set.unmute()
		drain()
	}
}

// runRounds wakes sockets until none has an event.
func (t *turns) runRounds() {
	for allowed := readsPerRound; ; {
		events := t.set.poll(t.events[:])
		if len(events) == 0 {
			return
		}
		t.wake(events)
		switch allowed -= len(events); {
		case allowed <= 0:
			allowed = readsPerRound * (1 + int(t.others.yield()/roundTime))
		case len(events) < readsPerRound:
			runtime.Gosched() // The goroutines that have been woken go first.
		}
	}
}

func (t *turns) wake(events []unix.EpollEvent) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, event := range events {
		s := t.sockets[int(event.Fd)]
		if s == nil {
			continue
		}
		s.notify(event.Events)
		if event.Events&unix.EPOLLIN != 0 {
			t.crowd.add(&s.lastCountedIn, now)
		}
	}
}

// add returns a socket with a duplicate of the given descriptor. The caller should close the original, which
// removes it from the network poller.
func (t *turns) add(original syscall.RawConn) (*turnSocket, error) {
	// Duplicating may have to grow the descriptor table, which is slow, so t.mu is not held yet.
	var fd int
	var err error
	errControl := original.Control(func(from uintptr) { fd, err = unix.FcntlInt(from, unix.F_DUPFD_CLOEXEC, 0) })
	if err := errors.Join(errControl, err); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isReleased {
		return nil, errors.Join(net.ErrClosed, unix.Close(fd))
	}
	if err := t.set.add(fd, socketEvents); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	t.sockets[fd] = newTurnSocket(t, fd)
	return t.sockets[fd], nil
}

// remove must be called before a socket is closed, because its descriptor may then be reused. It is idempotent.
func (t *turns) remove(s *turnSocket) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sockets[s.fd] == s {
		delete(t.sockets, s.fd)
		t.set.remove(s.fd)
	}
}

// release lets the turns end once their sockets are closed. It is idempotent.
func (t *turns) release() {
	t.mu.Lock()
	t.isReleased = true
	t.mu.Unlock()
	t.endIfUnused()
}

func (t *turns) isUnused() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.isReleased && len(t.sockets) == 0
}

func (t *turns) endIfUnused() {
	if t.isUnused() {
		t.set.interrupt()
		<-t.done
	}
}
