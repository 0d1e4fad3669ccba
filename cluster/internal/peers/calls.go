package peers

import (
	"context"
	"errors"
	"time"
)

// handshakeTrips is an upper bound for the round trips that a call needs if it has to connect
// first.
const handshakeTrips = 6

// Failed records that a call to a replica got no response. startedAt is when the call started. A
// timeout is ignored in two cases: the replica has responded to another call in the meantime, or
// the caller waited less than handshakeTrips round trips, which may be too short for that link.
func (t *Table) Failed(id string, startedAt time.Time, f Failure) {
	if errors.Is(f.Err, context.Canceled) { // The caller did not wait for the response.
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	if !ok {
		known = t.record(id)
	}
	var late interface{ Timeout() bool }
	if errors.As(f.Err, &late) && late.Timeout() &&
		(known.calls.lastContact.After(startedAt) ||
			time.Since(startedAt) < handshakeTrips*known.calls.trips.smallest()) {
		return
	}
	known.calls = known.calls.failed(time.Now(), f)
}

// Heartbeat records the result of a Raft heartbeat to a replica.
func (t *Table) Heartbeat(id string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	switch {
	case !ok:
	case err == nil:
		known.calls.heartbeats = failureStreak{}
	default:
		known.calls.heartbeats = known.calls.heartbeats.withFailure(time.Now(), t.ScaleTimeout(stillFailing))
	}
}

// ResetHeartbeats forgets all heartbeat failures. It must be called when another replica becomes leader.
func (t *Table) ResetHeartbeats() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, known := range t.records {
		known.calls.heartbeats = failureStreak{}
	}
}

// Unreachable returns the IDs of the replicas whose heartbeats have been failing for the duration
// d. Failures from before a suspension of this process do not count, because the replica may have
// recovered during the suspension.
func (t *Table) Unreachable(d time.Duration) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var ids []string
	now := time.Now()
	for id, known := range t.records {
		switch beats := &known.calls.heartbeats; {
		case beats.last.IsZero():
		case t.Paused(beats.first):
			beats.first = now
		case beats.lasts(d, now, t.ScaleTimeout(stillFailing)):
			ids = append(ids, id)
		}
	}
	return ids
}

// SetLost records whether the leader has declared a replica lost.
func (t *Table) SetLost(id string, lost bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	switch {
	case !ok:
	case lost:
		known.calls.lost = time.Now()
	default:
		known.calls.lost = time.Time{}
	}
}

// setPing records the result of a gossip ping to a replica whose calls are failing.
func (t *Table) setPing(id string, responds bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	switch {
	case !ok || known.calls.failingSince.IsZero(): // A call has succeeded in the meantime.
	case responds:
		known.calls.pingFailed = time.Time{}
	default:
		known.calls.pingFailed = time.Now()
	}
}

// results returns the callResults of a replica. If this process was suspended while calls were
// failing, the replica's silence is measured from now on, because no response could have been
// received during the suspension.
func (t *Table) results(id string) callResults {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	if !ok {
		return callResults{}
	}
	if v := &known.calls; !v.failingSince.IsZero() && !v.absent && t.Paused(v.failingSince) {
		v.failingSince = time.Now()
		// Advancing lastContact also invalidates earlier reports from gossip and from the leader.
		v.lastContact = v.failingSince
	}
	return known.calls
}

// roundTripSpan is the length of one window in roundTrips.
const roundTripSpan = 10 * time.Second

// roundTrips holds the smallest round-trip time to a replica for each of two time windows. These
// are the two most recent windows in which a call was made. Taking the minimum filters out the
// occasional response that is delayed by a slow disk or a busy process.
type roundTrips struct {
	// begun is the start of the newest window.
	begun          time.Time
	newest, before time.Duration
}

// withSample returns a copy of r that includes another measurement.
func (r roundTrips) withSample(now time.Time, took time.Duration) roundTrips {
	if r.newest == 0 || now.Sub(r.begun) >= roundTripSpan {
		return roundTrips{begun: now, newest: took, before: r.newest}
	}
	r.newest = min(r.newest, took)
	return r
}

// smallest returns the smallest round-trip time, or 0 if there is no measurement.
func (r roundTrips) smallest() time.Duration {
	if r.before == 0 {
		return r.newest
	}
	return min(r.newest, r.before)
}

// RoundTrip returns the round-trip time to a replica, or 0 if it is unknown.
func (t *Table) RoundTrip(id string) time.Duration { return t.Get(id).calls.trips.smallest() }

// NoteRoundTrip records how long a replica took to respond to a call.
func (t *Table) NoteRoundTrip(id string, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if known, ok := t.records[id]; ok {
		known.calls.trips = known.calls.trips.withSample(time.Now(), max(took, 1))
	}
}

// defaultRaftTimeout is the default of -raft-timeout.
const defaultRaftTimeout = 300 * time.Millisecond

// NeededRaftTimeout returns the -raft-timeout that links with the given round-trip time require, or
// 0 if the default is enough.
//
// A leader must receive the response to a heartbeat within the timeout. A candidate must receive
// its votes within the timeout too, or another replica starts an election. Three round trips leave
// room for both.
func NeededRaftTimeout(roundTrip time.Duration) time.Duration {
	least := 3 * roundTrip
	if least <= defaultRaftTimeout {
		return 0
	}
	typed := []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second, 3 * time.Second, 5 * time.Second}
	for _, t := range typed {
		if least <= t {
			return t
		}
	}
	return 10 * time.Second // This is the flag's maximum.
}
