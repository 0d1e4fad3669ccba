package peers

import (
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// deadAfterSilence is how long a replica without any answer may just be paused or isolated. A replica that
// has answered within that time counts as alive.
const deadAfterSilence = 10 * time.Second

// gossipRejoinGrace is how long gossip may miss a replica that answers calls.
const gossipRejoinGrace = 5 * time.Second

// callResults holds the results of calls to another replica.
type callResults struct {
	heard      time.Time     // last answer on the cluster port; zero for none
	since      time.Time     // first failed call after heard; zero if none has failed
	absent     bool          // at the newest failure, no process listened for the replica at any of its addresses
	why        string        // of the newest failure, as in findings.Report
	pingFailed time.Time     // last ping by gossip that failed since heard; zero for none
	lost       time.Time     // when the leader counted it as lost; zero unless it does
	heartbeats failureStreak // of Raft's heartbeats
	trips      roundTrips
}

// answered returns the callResults after an answer. Only an answer to a heartbeat ends the failures of heartbeats.
func (r callResults) answered(now time.Time) callResults {
	return callResults{heard: now, heartbeats: r.heartbeats, trips: r.trips}
}

// Failure says why a call to another replica has got no answer.
type Failure struct {
	Err    error
	Absent bool   // no process listens for the replica at any of its addresses
	Why    string // as in findings.Report
}

// failed returns the callResults after a call that failed.
func (r callResults) failed(now time.Time, f Failure) callResults {
	if r.since.IsZero() {
		r.since = now
	}
	r.absent, r.why = f.Absent, f.Why
	return r
}

// refusedFor is how long calls must fail before a replica says so. A single answer may be late.
const refusedFor = time.Second

// refused returns why calls to the replica have failed for a while although its process may live,
// as in findings.Report. It returns "" if they have not.
func (r callResults) refused(now time.Time) string {
	if r.since.IsZero() || r.absent || now.Sub(r.since) < refusedFor {
		return ""
	}
	return r.why
}

// isAbsent reports whether no process listens for the replica.
func (r callResults) isAbsent() bool { return !r.since.IsZero() && r.absent }

// mayBeDead reports whether the calls allow that the replica is dead: no process listens at its
// addresses, or it has not answered for 10 s.
func (r callResults) mayBeDead(now time.Time) bool {
	return !r.since.IsZero() && (r.absent || now.Sub(r.since) >= deadAfterSilence)
}

// State is the state of another replica.
type State int

// The states of a replica.
const (
	Unreachable State = iota // it does not answer, but may only be paused or isolated
	Alive                    // it answers
	Dead                     // its process has ended, or it has been unreachable for 10 s
)

// Liveness says whether a replica is alive, see FailureDetector.
type Liveness struct {
	State  State
	Health api.Health
	Since  time.Time // when it stopped to answer; zero if it is alive or was never called
}

// WhyNotDead returns why a replica must not be removed as a dead one, "" if it may be.
func (l Liveness) WhyNotDead(now time.Time) string {
	switch l.State {
	case Alive:
		return "is alive: ask it to leave instead (lookupctl leave, with its --addr)"
	case Unreachable:
		return fmt.Sprintf(
			"does not answer, but may only be paused or cut off: end its process, or try again when it has been silent "+
				"for %s (%s so far) and gossip does not hear it either", deadAfterSilence,
			max(0, now.Sub(l.Since)).Round(time.Second))
	}
	return ""
}

// gossipState is the state of a replica in gossip.
type gossipState struct {
	hears bool      // the replica answers gossip
	gone  time.Time // when it stopped to answer gossip; zero if it never has
}

// decideLiveness decides whether a replica is alive. Members, status, remove, dead-server cleanup,
// the choice of voters and the formats of log entries all go by it.
//
// A replica is dead if gossip does not hear it and its calls fail too. Calls fail when no process listens at its
// addresses, or when it has not answered for 10 s. A killed process refuses connections at once. One that is paused or
// isolated is silent, and may return at any moment. Gossip alone does not decide, because it notices a death only after
// 5 to 15 s.
func decideLiveness(now time.Time, v callResults, gossip gossipState) Liveness {
	if v.since.IsZero() {
		switch lately := !v.heard.IsZero() && now.Sub(v.heard) < deadAfterSilence; {
		case gossip.hears:
			return Liveness{State: Alive, Health: api.HealthHealthy}
		case lately && !gossip.gone.IsZero() && now.Sub(gossip.gone) < gossipRejoinGrace: // after a pause of either replica
			return Liveness{State: Alive, Health: api.HealthHealthy}
		case lately:
			return Liveness{State: Alive, Health: api.HealthNotInGossip}
		case gossip.gone.IsZero():
			return Liveness{State: Unreachable, Health: api.HealthNotSeen}
		}
		return Liveness{State: Unreachable, Health: api.HealthGone, Since: gossip.gone}
	}
	l := Liveness{State: Unreachable, Health: api.HealthUnresponsive, Since: v.since}
	for _, earlier := range []time.Time{gossip.gone, v.lost} {
		if earlier.After(v.heard) && earlier.Before(l.Since) {
			l.Since = earlier
		}
	}
	if !gossip.hears && (v.absent || now.Sub(l.Since) >= deadAfterSilence) {
		l.State, l.Health = Dead, api.HealthGone
	}
	return l
}

// failure holds the times of the first and the last of consecutive failed heartbeats.
type failureStreak struct{ first, last time.Time }

// HeartbeatTimeout bounds each heartbeat of Raft.
const HeartbeatTimeout = time.Second

// stillFailing is the greatest age of the last failure, because the next heartbeat takes up to that long to fail.
const stillFailing = 2 * HeartbeatTimeout

// and returns the failure after another failed heartbeat. still is stillFailing for this replica.
func (f failureStreak) and(now time.Time, still time.Duration) failureStreak {
	if now.Sub(f.last) > still { // or it is the first failure
		f.first = now
	}
	f.last = now
	return f
}

// lasts reports whether heartbeats have failed for the duration d. It compares the failures and not
// only the clock, because after a single failure the next heartbeat may be late, when this replica
// is slow.
func (f failureStreak) lasts(d time.Duration, now time.Time, still time.Duration) bool {
	return f.last.Sub(f.first) >= d && now.Sub(f.last) < still
}
