package reads

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// freshPeriod is the time between two requests to the leader for its read index.
	freshPeriod = 100 * time.Millisecond
	// targetTimeout is how long a replica waits for an index that the leader has named.
	targetTimeout = 10 * time.Second
	// majorityMaxAge is how long lastMajority returns the same result.
	majorityMaxAge = 10 * time.Millisecond
)

// Freshness holds the time as of which a replica is fresh: it has applied everything that was committed by then.
//
// Heartbeats do not tell that, because a follower gets them even if it lacks thousands of entries. So each replica asks
// the leader for its read index every freshPeriod. Once it has applied that much, it is fresh as of the time of the
// request.
//
// The leader itself only knows what was committed by the time of its last contact with a majority. It sends the age of
// that contact with its answer, and the follower is fresh as of that much earlier.
type Freshness struct {
	Started  time.Time                       // before this replica's first change since the start was queued
	asOf     atomic.Pointer[time.Time]       // the result of the requests to the leader; nil for never
	answered atomic.Pointer[time.Time]       // when the last request that the leader has answered was sent
	majority atomic.Pointer[majorityContact] // the last result of lastMajority
	// a commit index that this replica, the leader, had not applied at that time
	commits atomic.Pointer[freshTarget]

	target freshTarget // an index that is not applied yet, or zero; only KeepFresh's goroutine uses it
	mu     sync.Mutex  // held while asOf is changed
}

// freshTarget says that a replica is fresh as of asOf once it has applied index. The zero value is no target.
type freshTarget struct {
	index uint64
	asOf  time.Time
}

// pending reports whether it is worth waiting for the target. After targetTimeout it is not, because an index that a
// deposed leader has named may never be reached.
func (t freshTarget) pending(now time.Time) bool {
	return t.index != 0 && now.Sub(t.asOf) < targetTimeout
}

// majorityContact says when the leader of a term had its newest contact with a majority, as of checkedAt.
type majorityContact struct {
	term               uint64
	checkedAt, contact time.Time
}

// advance sets the time as of which this replica is fresh. It does nothing if that is earlier than the present one.
func (c *Freshness) advance(to time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if was := c.asOf.Load(); was == nil || to.After(*was) {
		c.asOf.Store(&to)
	}
}

// loadTime returns the time that p holds, or the zero time if p holds nil.
func loadTime(p *atomic.Pointer[time.Time]) time.Time {
	if t := p.Load(); t != nil {
		return *t
	}
	return time.Time{}
}

// KeepFresh measures as of when this replica is fresh, until the context ends.
func (r *Reads) KeepFresh(ctx context.Context) error {
	await.Tick(ctx, freshPeriod, func(time.Duration) { r.refresh(ctx) })
	return nil
}

// refresh sends one request to the leader, and waits for the index in the answer until the next request is due.
func (r *Reads) refresh(ctx context.Context) {
	c := &r.Freshness
	r.reachTarget()
	a := timedAnswer(time.Now, func() (uint64, time.Duration, bool, error) { return r.askLeader(ctx) })
	if a.answered {
		c.answered.Store(&a.asked)
	}
	if !a.isNextTarget(c.target) {
		return
	}
	c.target = a.target()
	ctx, cancel := context.WithTimeout(ctx, freshPeriod)
	defer cancel()
	_ = r.applied.Wait(ctx, c.target.index) // if it fails, the next call looks again
	r.reachTarget()
}

// leaderAnswer is a request to the leader and its result.
type leaderAnswer struct {
	asked    time.Time     // before the request was sent
	index    uint64        // the leader's read index
	age      time.Duration // how old the leader's last contact with a majority was
	answered bool          // the leader has answered, perhaps with an error
	err      error
}

// timedAnswer calls ask, which has the results of askLeader, and returns them with the time before the call.
func timedAnswer(
	now func() time.Time,
	ask func() (index uint64, age time.Duration, answered bool, err error),
) leaderAnswer {
	a := leaderAnswer{asked: now()}
	a.index, a.age, a.answered, a.err = ask()
	return a
}

// target returns the target that follows from the answer. It counts from the time before the request, because more may
// have been committed while the answer was on its way.
func (a leaderAnswer) target() freshTarget { return freshTarget{a.index, a.asked.Add(-a.age)} }

// isNextTarget reports whether a replica that waits for the given target should wait for this answer's instead. It
// should not while the present one is pending, because an earlier index is reached sooner.
func (a leaderAnswer) isNextTarget(present freshTarget) bool {
	return !present.pending(a.asked) && a.err == nil && a.age <= rpc.MaxAge
}

// reachTarget advances the freshness if the target is applied.
func (r *Reads) reachTarget() {
	c := &r.Freshness
	if c.target.index != 0 && r.applied.Load() >= c.target.index {
		c.advance(c.target.asOf)
		c.target = freshTarget{}
	}
}

// askLeader gets the read index from the leader, which may be this replica, and the age of the leader's last contact
// with a majority. answered is true if the leader has answered at all, even with an error. askLeader blocks for half a
// second at most.
func (r *Reads) askLeader(ctx context.Context) (index uint64, age time.Duration, answered bool, err error) {
	switch term := r.leadership.Term(); {
	case !term.HasLeader():
		return 0, 0, false, api.ErrNoLeader
	case term.Own:
		ctx, cancel := context.WithTimeout(ctx, r.peers.ScaleTimeout(roundWait))
		defer cancel()
		age = time.Since(r.lastMajority(time.Now()))
		index, err = r.readIndex(ctx, consistency.Leader)
		return index, age, true, err
	default:
		return r.client.FreshIndex(ctx, term.Leader)
	}
}

// lastMajority returns the newest time at which a majority of the voters was in the current term. This replica must be
// the leader. The result may be up to majorityMaxAge old.
func (r *Reads) lastMajority(now time.Time) time.Time {
	term := r.raft.CurrentTerm()
	if m := r.majority.Load(); m != nil && m.holds(term, now) {
		return m.contact
	}
	voters := r.servers.Voters()
	votes := voters[r.id]
	delete(voters, r.id)
	last := raftnet.MajorityContact(now, votes, r.contacts.LastContacts(term, slices.Collect(maps.Keys(voters))))
	r.majority.Store(&majorityContact{term, now, last})
	return last
}

// holds reports whether the contact may be used again in the given term.
func (m majorityContact) holds(term uint64, now time.Time) bool {
	return m.term == term && now.Sub(m.checkedAt) < majorityMaxAge
}

// FreshAsOf returns the time as of which this replica is fresh: it has applied everything that was committed by then.
// What is read from the registry after the call is at least as fresh. FreshAsOf returns the zero time if the replica
// has not caught up since its start. It does not block.
func (r *Reads) FreshAsOf() time.Time { return r.freshAsOf(time.Now()) }

func (r *Reads) freshAsOf(now time.Time) time.Time {
	f := freshFacts{asOf: loadTime(&r.asOf), lease: r.raftTimeout}
	if f.asOf.IsZero() && r.journal.Applied.Load() > 0 {
		f.asOf = r.Started
	}
	if _, established := r.leadership.Term().Established(); established {
		f.leads, f.majority = true, r.lastMajority(now)
		f.applied = r.appliedAsOf(now, r.raft.CommitIndex(), r.applied.Load())
	}
	return freshAsOf(now, f)
}

// appliedAsOf returns the newest time for which it is known that the leader has applied what it had
// committed by then. That is now, or some milliseconds ago under load. committed is the present
// commit index, and applied was read after it.
func (c *Freshness) appliedAsOf(now time.Time, committed, applied uint64) time.Time {
	if applied >= committed {
		return now
	}
	waiting := c.commits.Load()
	switch {
	case waiting == nil:
		c.commits.CompareAndSwap(nil, &freshTarget{committed, now})
	case applied >= waiting.index:
		c.commits.CompareAndSwap(waiting, &freshTarget{committed, now})
		return waiting.asOf
	}
	return loadTime(&c.asOf)
}

// Age returns how long ago this replica was last known to have applied all that was committed. It is 0 on the leader,
// and negative if the replica has not caught up since its start.
func (r *Reads) Age() time.Duration {
	now := time.Now()
	return ageOf(now, r.freshAsOf(now))
}

// freshFacts are the values that FreshAsOf decides by.
type freshFacts struct {
	// it is the leader and has committed an entry in its term, so it has applied all that was before
	leads    bool
	applied  time.Time     // for a leader: the result of appliedAsOf
	majority time.Time     // for a leader: its last contact with a majority
	lease    time.Duration // how long after that contact no other leader can be elected
	asOf     time.Time     // the result of the requests to the leader
}

// freshAsOf returns the time as of which a replica is fresh. A leader is as fresh as its registry as long as no other
// one can have been elected. After that, as when the process was suspended, only its last contact with a majority
// counts.
func freshAsOf(now time.Time, f freshFacts) time.Time {
	leading := f.applied
	if now.Sub(f.majority) > f.lease && f.majority.Before(leading) {
		leading = f.majority
	}
	if f.leads && leading.After(f.asOf) {
		return leading
	}
	return f.asOf
}

// ageOf returns the time since asOf, but not less than 0. It returns -1 for the zero time.
func ageOf(now, asOf time.Time) time.Duration {
	if asOf.IsZero() {
		return -1
	}
	return max(0, now.Sub(asOf))
}
