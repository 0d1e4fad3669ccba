package peers

import (
	"context"
	"errors"
	"time"
)

// handshakeTrips is more than the number of round trips that a call takes if it has to connect first.
const handshakeTrips = 6

// Failed records that a call to a replica, which began at a time, has got no answer. A replica that
// has answered anything since then is not silent. Nor is one whose link takes as long for a
// greeting and a call.
func (t *Table) Failed(id string, begun time.Time, f Failure) {
	if errors.Is(f.Err, context.Canceled) { // the caller did not wait for the answer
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
		(known.calls.heard.After(begun) || time.Since(begun) < handshakeTrips*known.calls.trips.smallest()) {
		return
	}
	known.calls = known.calls.failed(time.Now(), f)
}

// Heartbeat records the result of a heartbeat of Raft to a replica.
func (t *Table) Heartbeat(id string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	switch {
	case !ok:
	case err == nil:
		known.calls.heartbeats = failureStreak{}
	default:
		known.calls.heartbeats = known.calls.heartbeats.and(time.Now(), t.ScaleTimeout(stillFailing))
	}
}

// ResetHeartbeats clears the failures of all heartbeats, because the leader has changed.
func (t *Table) ResetHeartbeats() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, known := range t.records {
		known.calls.heartbeats = failureStreak{}
	}
}

// Unreachable returns the ids of replicas whose heartbeats have failed for the duration d. Failures
// before a pause of this process do not count, because answers may have come during the pause.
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

// SetLost records whether the leader counts a replica as lost.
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

// setPing records whether a replica that does not answer calls has answered a ping by gossip.
func (t *Table) setPing(id string, answers bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	switch {
	case !ok || known.calls.since.IsZero(): // it has answered a call since
	case answers:
		known.calls.pingFailed = time.Time{}
	default:
		known.calls.pingFailed = time.Now()
	}
}

// results returns the callResults of a replica. After a pause of this process, the time without answers starts again at
// zero, because no answer could be received meanwhile.
func (t *Table) results(id string) callResults {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.records[id]
	if !ok {
		return callResults{}
	}
	if v := &known.calls; !v.since.IsZero() && !v.absent && t.Paused(v.since) {
		v.since = time.Now()
		v.heard = v.since // so that earlier reports of gossip and of the leader do not count either
	}
	return known.calls
}

// roundTripSpan is the time of which only the smallest round trip counts.
const roundTripSpan = 10 * time.Second

// roundTrips holds the smallest round trips to a replica in the newest two spans with calls. A slow
// disk or a busy process makes single answers late, but not all of them.
type roundTrips struct {
	begun          time.Time // of the newest span
	newest, before time.Duration
}

// and returns the round trips after another one.
func (r roundTrips) and(now time.Time, took time.Duration) roundTrips {
	if r.newest == 0 || now.Sub(r.begun) >= roundTripSpan {
		return roundTrips{begun: now, newest: took, before: r.newest}
	}
	r.newest = min(r.newest, took)
	return r
}

// smallest returns the smallest round trip, 0 for none.
func (r roundTrips) smallest() time.Duration {
	if r.before == 0 {
		return r.newest
	}
	return min(r.newest, r.before)
}

// RoundTrip returns how long a message to a replica and its answer take, 0 if that is not known.
func (t *Table) RoundTrip(id string) time.Duration {
	known := t.Get(id)
	return known.calls.trips.smallest()
}

// NoteRoundTrip records how long a replica has taken to answer a call.
func (t *Table) NoteRoundTrip(id string, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if known, ok := t.records[id]; ok {
		known.calls.trips = known.calls.trips.and(time.Now(), max(took, 1))
	}
}

// defaultRaftTimeout is the default of -raft-timeout.
const defaultRaftTimeout = 300 * time.Millisecond

// NeededRaftTimeout returns the -raft-timeout with which heartbeats and elections work over links
// with a round trip, or 0 if the default does. Within it a leader needs the answer to a heartbeat.
// A candidate needs the answer to a request for a vote, while no other replica stands for election.
// Three round trips leave room for both.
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
	return 10 * time.Second // more is not accepted
}
