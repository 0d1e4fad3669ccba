package journal

import (
	"slices"
)

// MaxUnapplied bounds a replica's backlog. A REGISTER or UNREGISTER is acknowledged only when it is
// at most this many changes ahead of the last change that was applied locally.
//
// Reads wait for every acknowledged change, so this limit bounds read latency. It is still large
// enough to keep full batches in flight on a saturated replica, where each command that has to
// wait costs a timer and a context switch.
//
// Every change in the journal counts, including those from restores and reopened sessions.
// IDENTIFY, PING and session ends are never delayed, because no client waits for their commit.
const MaxUnapplied = MaxInFlight * MaxBatchChanges

// ackWindow holds the commands that cannot be acknowledged until the backlog shrinks. The commands
// are sorted by the change that they wait for. A waiter that times out stays in the list until its
// change is applied.
type ackWindow struct{ waiters []ackWaiter }

// ackWaiter is one waiting command.
type ackWaiter struct {
	// number is the change that must be applied before the command is acknowledged.
	number uint64
	// reached is closed when that change has been applied.
	reached chan struct{}
}

// Ackable returns a channel that is closed once the change with this number may be acknowledged. It
// returns nil if the change may be acknowledged immediately.
func (j *Journal) Ackable(number uint64) <-chan struct{} {
	if number <= j.Applied.Load()+MaxUnapplied {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if number <= j.Applied.Load()+MaxUnapplied {
		return nil
	}
	return j.window.wait(number - MaxUnapplied)
}

// wait adds a waiter. It searches from the end, because numbers arrive nearly in order.
func (w *ackWindow) wait(number uint64) <-chan struct{} {
	at := len(w.waiters)
	for at > 0 && w.waiters[at-1].number > number {
		at--
	}
	a := ackWaiter{number, make(chan struct{})}
	w.waiters = slices.Insert(w.waiters, at, a)
	return a.reached
}

// release wakes the waiters whose numbers are at most the given number.
func (w *ackWindow) release(last uint64) {
	n := 0
	for ; n < len(w.waiters) && w.waiters[n].number <= last; n++ {
		close(w.waiters[n].reached)
	}
	clear(w.waiters[:n])
	w.waiters = w.waiters[n:]
}

// GiveUp records that a client has stopped waiting for the change with this number.
func (j *Journal) GiveUp(number uint64) { raise(&j.overdue, number) }

// Overdue reports whether a change that a client has given up waiting for is still unapplied. Waiting
// for a later change is then pointless.
func (j *Journal) Overdue() bool { return j.overdue.Load() > j.Applied.Load() }
