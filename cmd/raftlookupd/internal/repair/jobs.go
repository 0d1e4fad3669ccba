package repair

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/internal/reach"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// soon is the delay of a job that waits for a quorum, a first message or another repair.
	soon = 500 * time.Millisecond
	// later is the longest delay of a job that has failed, and that of a job that waits for a consumer.
	later = 15 * time.Second
)

// These errors postpone a job, and are no failures of its nsqd.
var (
	errNotYet   = errors.New("the repair waits for the nsqd, further declarations or another repair")
	errNoQuorum = errors.New("the repair waits for a quorum")
	errBlocked  = errors.New("the repair would take a backlog from a registered channel")
)

// job is a topic of which an nsqd may lack channels.
type job struct {
	topic string
	// at is when the job arose.
	at time.Time
	// isAnnounced is set if it arose because the nsqd mentioned the topic.
	isAnnounced bool

	// session.mu guards the following fields.
	arrival fsm.Arrival
	// isSurelyNew is set if the nsqd's fetch would have got every channel that existed when it mentioned the topic.
	isSurelyNew bool
	// due is when to look at the job next.
	due time.Time
	// isOutdated is set if the topic has changed since the current look began.
	isOutdated bool
	// failure is set if the last attempt has failed or was blocked.
	failure *Failure

	// Only the goroutine that works on the job uses the remaining fields.
	debt fsm.Debt
	// isBare is set if the topic had no channel on the nsqd when debt was computed.
	isBare bool
	// declaredAt is the time of debt.DeclaredMillis, as far as this replica can tell.
	declaredAt time.Time
	// retryAt is the earliest time to call the nsqd again.
	retryAt time.Time
	// passedOn is how many messages the topic had passed to its channels since the nsqd's start, at the last look.
	passedOn int64
}

// Failure is a topic whose channels a replica has not been able to create on an nsqd.
type Failure struct {
	Nsqd  fsm.ProducerInfo
	Topic string
	// Debt is what the nsqd lacked at the last attempt.
	Debt fsm.Debt
	// IsBare is set if the topic had no channel there.
	IsBare bool
	// Err is why the nsqd could not be called. It is nil if the topic has no channel there, and Debt.Blockers keep it
	// from getting any.
	Err error
	// Advice tells the operator how to fix Err.
	Advice string
	// Since is when the replica first found the channels missing.
	Since time.Time
}

// Failures returns the repairs that have failed or are blocked, sorted by topic and nsqd. A nil Repairer has none.
func (r *Repairer) Failures() (failures []Failure) {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range r.waiting {
		s.mu.Lock()
		for _, j := range s.jobs {
			if j.failure != nil {
				failures = append(failures, *j.failure)
			}
		}
		s.mu.Unlock()
	}
	slices.SortFunc(failures, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Nsqd.Node(), b.Nsqd.Node()))
	})
	return failures
}

// add queues a job, with a hold unless h is nil. A topic has one job, which keeps the best proof that the topic is new.
// Only an announcement replaces an earlier job.
func (s *session) add(j *job, h *hold) {
	r := s.repairer
	r.mu.Lock()
	defer r.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasEnded {
		return
	}
	if s.jobs == nil {
		s.jobs, s.holds = make(map[string]*job), make(map[string]*hold)
	}
	if earlier := s.jobs[j.topic]; earlier != nil {
		lackedAt := max(j.arrival.LackedAt, earlier.arrival.LackedAt)
		if !j.isAnnounced {
			j = earlier
			s.lookAgain(j)
		}
		j.arrival.LackedAt = lackedAt
	}
	if s.jobs[j.topic], r.waiting[s] = j, true; h != nil {
		s.holds[j.topic] = h
	}
	await.Wake(r.wake)
}

// queue makes sure that a topic is looked at, if the nsqd has it.
func (s *session) queue(topic string, arrival fsm.Arrival) {
	if now := time.Now(); s.hasTopic(topic) {
		s.add(&job{topic: topic, at: now, due: now, arrival: arrival}, nil)
	}
}

// lookAgain notes that a job's topic has changed, which may settle a job that has failed, or unblock it. The caller
// must hold s.mu.
func (s *session) lookAgain(j *job) {
	if j.isOutdated = true; j.failure != nil {
		j.due = time.Now()
		await.Wake(s.repairer.wake)
	}
}

// dueWork is the part of a session's work that is due.
type dueWork struct {
	// holds names the topics whose holds are over.
	holds []string
	// jobs is sorted by topic. If it is not empty, the session is marked as busy.
	jobs []*job
}

// takeDue returns the work that is due, and moves next up to the time at which other work is due.
func (s *session) takeDue(now time.Time, next *time.Time) (due dueWork) {
	isDue := func(at time.Time) bool {
		if at.After(now) && at.Before(*next) {
			*next = at
		}
		return !at.After(now)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, h := range s.holds {
		if !h.isTaken && isDue(h.until) {
			due.holds = append(due.holds, topic)
		}
	}
	if s.busy {
		return due
	}
	for _, j := range s.jobs {
		if isDue(j.due) {
			j.isOutdated, due.jobs = false, append(due.jobs, j)
		}
	}
	slices.SortFunc(due.jobs, func(a, b *job) int { return cmp.Compare(a.topic, b.topic) })
	s.busy = len(due.jobs) > 0
	return due
}

// release ends the work on a session's jobs.
func (s *session) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = false
	await.Wake(s.repairer.wake)
}

// isIdle reports whether the session has neither jobs nor holds. If so, it frees their maps.
func (s *session) isIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.jobs)+len(s.holds) > 0 {
		return false
	}
	s.jobs, s.holds = nil, nil
	return true
}

// isCurrent reports whether a job is still queued.
func (s *session) isCurrent(j *job) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.jobs[j.topic] == j
}

// conclude removes or postpones a job after an attempt, and ends its hold unless a repair can still be expected.
func (s *session) conclude(j *job, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.jobs[j.topic] != j {
		return
	}
	failure := &Failure{Nsqd: s.nsqd, Topic: j.topic, Debt: j.debt, IsBare: j.isBare, Since: j.at}
	delay, holdLimit := soon, time.Duration(0)
	switch {
	case err == nil && j.isOutdated: // The state that was used may lack a declaration.
		j.failure, delay = nil, 0
	case err == nil:
		delete(s.jobs, j.topic)
	case errors.Is(err, errNotYet):
		j.failure, holdLimit = nil, holdTime
	case errors.Is(err, errNoQuorum):
		holdLimit = quorumPatience
	case errors.Is(err, errBlocked):
		j.failure, delay = failure, later
	default:
		failure.Err, failure.Advice = err, reach.Advice(err)
		j.failure, delay = failure, min(max(time.Since(j.at), soon), later)
		j.retryAt = time.Now().Add(delay)
		s.noteFailure()
	}
	if j.isOutdated && j.failure != nil { // The change may have settled the job. retryAt still spares the nsqd.
		delay = 0
	}
	j.due = time.Now().Add(delay)
	s.limitHold(j.topic, holdLimit)
}

// postpone makes a job wait without an attempt, unless its topic has changed meanwhile.
func (s *session) postpone(j *job, until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !j.isOutdated {
		j.due = until
	}
}
