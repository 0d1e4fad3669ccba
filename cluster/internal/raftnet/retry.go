package raftnet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
)

const (
	// minRetryDelay and MaxRetryDelay bound the pause between two attempts of a held call. A sign of life ends it.
	minRetryDelay = 100 * time.Millisecond
	MaxRetryDelay = 200 * time.Millisecond
	// retrySpacing is the least time between two attempts, however many signs of life there are.
	retrySpacing = 20 * time.Millisecond
	// rejectedRetryDelay is the pause after a refusal.
	rejectedRetryDelay = time.Second
	// snapshotRetryDelay and maxSnapshotRetryDelay are the first and the longest pause between two attempts to send a snapshot.
	snapshotRetryDelay    = 200 * time.Millisecond
	maxSnapshotRetryDelay = 10 * time.Second
	// retryLogInterval is the time between two log lines about one replica.
	retryLogInterval = time.Minute
)

// errNotStored means that a follower could not write the entries to its disk.
var errNotStored = errors.New("it does not take the entries")

// Holder makes a Transport hold calls that fail: it sends them again instead of returning the error to Raft.
//
// This works around the backoff of hashicorp/raft (replication.go, replicateTo). After each
// AppendEntries that fails the library sleeps, in the end for 10.24 s. Neither a successful
// heartbeat nor a new entry ends the sleep. So a follower that was isolated for 25 s would be
// brought up to date only ten seconds after it is back. TestPlainReplicationPausesAfterFailures in
// package librarybugs shows the issue.
//
// A held AppendEntries is sent again every 100 to 200 ms, and at each sign of life of the replica. It is the same
// request of the same term, which the leader of that term may send at any time. The error is returned when the term
// has ended for this replica, when the other replica is not a server, or when the transport closes.
//
// The library also backs off when a follower cannot write the entries. Such a request is sent again
// at growing intervals, up to a second, because it may have a MiB.
//
// InstallSnapshot uses up the reader of the snapshot. So a heartbeat is held first, which leaves a
// working connection. If the call still fails, the snapshot is opened again, as long as it exists.
//
// Heartbeats are not held, because the library's backoff for them is at most half the heartbeat timeout.
type retrier struct {
	mu   sync.Mutex
	busy map[string]int // by id: number of calls that are held, or that may take long
	// failures holds the last error of each held AppendEntries, by id.
	lastErrors map[string]error
}

// hold records that a call to a replica may take long, until release is called.
func (r *retrier) markBusy(id string) (release func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.busy == nil {
		r.busy = make(map[string]int)
	}
	r.busy[id]++
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.busy[id]--; r.busy[id] == 0 {
			delete(r.busy, id)
		}
	}
}

// markBusyAfter is like hold for a call that only counts as long once it has lasted for d.
func (r *retrier) markBusyAfter(id string, d time.Duration) (release func()) {
	busy := make(chan func(), 1)
	timer := time.AfterFunc(d, func() { busy <- r.markBusy(id) })
	return func() {
		if !timer.Stop() {
			(<-busy)()
		}
	}
}

// Failure returns the last error of the AppendEntries that is being retried for a replica, or nil.
func (t *Transport) LastError(id string) error {
	r := &t.retrier
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastErrors[id]
}

// setLastError sets the result of Failure.
func (r *retrier) setLastError(id string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		delete(r.lastErrors, id)
		return
	}
	if r.lastErrors == nil {
		r.lastErrors = make(map[string]error)
	}
	r.lastErrors[id] = err
}

// Holds reports whether a call to a replica is held, or takes long because it sends a snapshot or many entries.
func (t *Transport) Busy(id string) bool {
	r := &t.retrier
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.busy[id] > 0
}

// stillValid reports whether a request of a term to a replica may still be sent.
func (t *Transport) stillValid(id raft.ServerID, term uint64) bool {
	r := t.raft()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.ID == id {
			return true
		}
	}
	return false
}

// AppendEntries implements raft.Transport. It holds all but heartbeats, so it may block for as long
// as this replica leads.
func (t *Transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if isHeartbeat(req) {
		return t.AppendOnce(id, to, req, resp)
	}
	err := t.appendInPieces(id, to, req, resp)
	if err == nil && resp.Success {
		t.catchUps.advance(id, req)
	}
	return err
}

// appendWithRetries sends a request until it is answered, or is not valid any more. It may shorten req:
// see shorten.
func (t *Transport) appendWithRetries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	w := retryLog{t: t, id: string(id), start: time.Now()}
	for {
		alive := t.peers.NextAnswer(string(id)) // before the attempt, so that none is missed
		var answer raft.AppendEntriesResponse
		sent := time.Now()
		err := t.AppendOnce(id, to, req, &answer)
		if err == nil && notStored(req, &answer) {
			err = errNotStored
		}
		if err == nil {
			*resp = answer
			w.succeeded()
			return nil
		}
		if !t.stillValid(id, req.Term) {
			return err
		}
		if w.attempts == 0 {
			defer t.retrier.markBusy(string(id))()
			defer t.retrier.setLastError(string(id), nil)
		}
		t.retrier.setLastError(string(id), err)
		w.failed(err)
		if time.Since(sent) >= shortenAfter {
			shorten(req)
		}
		wait := retryDelay(err)
		if errors.Is(err, errNotStored) { // its disk may be full for hours, while each heartbeat is a sign of life
			alive, wait = nil, min(time.Duration(w.attempts)*wait, rejectedRetryDelay)
		}
		if !t.pause(alive, wait) {
			return err
		}
	}
}

// retryDelay returns the pause after an attempt that failed with err.
func retryDelay(err error) time.Duration {
	if port.IsRejected(err) {
		return rejectedRetryDelay
	}
	return minRetryDelay + rand.N(MaxRetryDelay-minRetryDelay)
}

// rejected reports whether a follower could not write the entries. The answer is another one if the
// follower has a newer term or lacks the entry before them.
func notStored(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	return !resp.Success && !resp.NoRetryBackoff && resp.Term <= req.Term
}

// pause blocks for the time wait, or until alive is closed, but at least for retrySpacing. It
// returns false when the transport closes.
func (t *Transport) pause(alive <-chan struct{}, wait time.Duration) bool {
	spaced := time.NewTimer(retrySpacing)
	defer spaced.Stop()
	select {
	case <-spaced.C:
	case <-t.closed:
		return false
	}
	due := time.NewTimer(wait - retrySpacing)
	defer due.Stop()
	select {
	case <-due.C:
	case <-alive:
	case <-t.closed:
		return false
	}
	return true
}

// retryLog logs a held call: after its second failure, then once a minute, and at its end.
type retryLog struct {
	t        *Transport
	id       string
	start    time.Time
	logged   time.Time // of the last log line; zero for none
	attempts int       // that have failed
}

// failed counts and logs a failed attempt.
func (c *retryLog) failed(err error) {
	c.attempts++
	if c.attempts > 1 && (c.logged.IsZero() || time.Since(c.logged) >= retryLogInterval) { // a restart causes one failure
		c.logged = time.Now()
		c.t.log.Warn("a replica cannot be reached: replication to it waits", "name", c.t.peers.Name(c.id), "id", c.id,
			"for", time.Since(c.start).Round(time.Millisecond), "attempts", c.attempts, "error", err)
	}
}

// over logs the end of a call, if its failures were logged.
func (c *retryLog) succeeded() {
	if !c.logged.IsZero() {
		c.t.log.Info(fmt.Sprintf("a replica can be reached again after %s: replicating to it",
			time.Since(c.start).Round(time.Millisecond)),
			"name", c.t.peers.Name(c.id), "id", c.id, "attempts", c.attempts)
	}
}
