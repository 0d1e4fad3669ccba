package journal

import "slices"

// MaxUnapplied is how many changes may be unapplied here when a REGISTER or UNREGISTER is answered OK.
//
// It bounds how long a read waits, because reads wait for each change that was answered OK. It
// still allows full batches in flight. All changes in the journal count, also those of a restore,
// of reopened sessions, and pending ones. IDENTIFY, PING and the end of a session are not held
// back, because no client waits for them.
const MaxUnapplied = 2 * MaxInFlight * MaxBatchChanges

// ackWindow holds commands that wait for the backlog to shrink. A waiter that times out stays in the list until its
// number is reached.
type ackWindow struct{ waiters []ackWaiter } // by number

// ackWaiter is one waiting command.
type ackWaiter struct {
	number  uint64        // of its change
	reached chan struct{} // closed when at most MaxUnapplied changes are unapplied up to that number
}

// ackable returns nil when the change with this number may be answered OK. Otherwise it returns a
// channel that is closed when it may.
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

// release ends the wait of all numbers up to last.
func (w *ackWindow) release(last uint64) {
	n := 0
	for ; n < len(w.waiters) && w.waiters[n].number <= last; n++ {
		close(w.waiters[n].reached)
	}
	clear(w.waiters[:n])
	w.waiters = w.waiters[n:]
}
