package journal

import "slices"

// MaxUnapplied is the number of changes that may be unapplied locally when a REGISTER or UNREGISTER
// is acknowledged.
//
// Reads wait for every acknowledged change, so this limit bounds read latency while still allowing
// full batches in flight. Every change in the journal counts, including those from restores and
// reopened sessions. IDENTIFY, PING and session ends are never delayed, because no client waits for
// their commit.
const MaxUnapplied = 2 * MaxInFlight * MaxBatchChanges

// ackWindow holds the commands that are waiting for the backlog to shrink. A waiter that times out
// stays in the list until its number is reached.
type ackWindow struct{ waiters []ackWaiter } // sorted by number

// ackWaiter is one waiting command.
type ackWaiter struct {
	number  uint64        // number of the command's change
	reached chan struct{} // closed when number is within MaxUnapplied of the last applied change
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
