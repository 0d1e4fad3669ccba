package journal

import "slices"

// MaxUnapplied bounds a replica's backlog. A REGISTER or UNREGISTER is acknowledged only when it is
// at most this many changes ahead of the last change that was applied locally.
//
// Reads wait for every acknowledged change, so this limit bounds read latency while still allowing
// full batches in flight. Every change in the journal counts, including those from restores and
// reopened sessions. IDENTIFY, PING and session ends are never delayed, because no client waits for
// their commit.
const MaxUnapplied = MaxInFlight * MaxBatchChanges

// ackWindow holds the commands whose acknowledgement is waiting for the backlog to shrink, sorted
// by change number. A command that times out stays in the list until it could have been
// acknowledged.
type ackWindow struct{ waiters []ackWaiter }

type ackWaiter struct {
	// number is the number of the command's change.
	number uint64
	// reached is closed when number is within MaxUnapplied of the last applied change.
	reached chan struct{}
}

// ackable returns nil if the change with this number may be acknowledged now. Otherwise it returns
// a channel that is closed when it may be.
func (j *Journal) ackable(number uint64) <-chan struct{} {
	if number <= j.Applied.Load()+MaxUnapplied {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if number <= j.Applied.Load()+MaxUnapplied {
		return nil
	}
	return j.window.wait(number)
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

// release wakes the waiters with numbers up to last.
func (w *ackWindow) release(last uint64) {
	n := 0
	for ; n < len(w.waiters) && w.waiters[n].number <= last; n++ {
		close(w.waiters[n].reached)
	}
	clear(w.waiters[:n])
	w.waiters = w.waiters[n:]
}
