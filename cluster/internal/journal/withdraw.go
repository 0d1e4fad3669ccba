package journal

import (
	"errors"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// noOp is a change that has no effect in any release, because there is no session 0.
var noOp = fsm.AppendChange(nil, new(fsm.Settle(0)))

// Probe queues a no-op, even if the journal is full, and returns its number. Once that is applied, this replica
// has shown that it can commit, and has caught up.
func (j *Journal) Probe() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.push(queued{change: noOp, topic: noTopic})
}

// Withdraw replaces queued changes with no-ops. The numbers must stay consecutive, so a change
// cannot simply be removed. If the original has already reached the leader, it may be applied instead.
func (j *Journal) Withdraw(numbers ...uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, number := range numbers {
		j.withdraw(number)
	}
}

// WithdrawAt withdraws a change at the deadline. Unlike a timer, it cannot lose the race against the
// Sender when the process resumes after a pause.
func (j *Journal) WithdrawAt(number uint64, deadline time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.deadlines[number] = deadline
}

// AppendUntil queues a change like Append, and withdraws it at the deadline, so that it cannot commit long
// after it was decided.
func (j *Journal) AppendUntil(deadline time.Time, c fsm.Change, owner Completer) (uint64, error) {
	number, err := j.Append(c, owner)
	j.WithdrawAt(number, deadline) // The number 0 has no effect.
	return number, err
}

// withdrawExpired withdraws the changes whose deadline has passed. The caller must hold j.mu.
func (j *Journal) withdrawExpired() {
	for number, deadline := range j.deadlines {
		if number < j.first || time.Now().After(deadline) {
			j.withdraw(number)
		}
	}
}

// withdraw implements Withdraw. The caller must hold j.mu.
func (j *Journal) withdraw(number uint64) {
	delete(j.deadlines, number)
	if number < j.first || number-j.first >= uint64(len(j.queue)) {
		return
	}
	q := &j.queue[number-j.first]
	freed := len(q.change) - len(noOp)
	j.bytes -= freed
	if q.share != nil {
		q.share.bytes -= freed
	}
	q.change = noOp
	q.withdrawn = true
}

// outcome returns the result to report for an applied change; see Observe for resultOf. A withdrawn
// change, or one of an HTTP client, has succeeded only if the registry is known to have applied that very change.
func (j *Journal) outcome(q *queued, number uint64, resultOf func(uint64) error) error {
	var err error
	if resultOf != nil {
		err = resultOf(number)
	}
	if (resultOf == nil && (q.withdrawn || q.share == &j.httpShare)) ||
		(q.withdrawn && errors.Is(err, fsm.ErrSessionUnknown)) {
		return api.ErrNotCommitted
	}
	return err
}
