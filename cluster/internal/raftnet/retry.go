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
	// minRetryDelay and MaxRetryDelay bound the pause before a failed request is retried. Any sign
	// of life from the replica cuts the pause short.
	minRetryDelay = 100 * time.Millisecond
	MaxRetryDelay = 200 * time.Millisecond
	// retrySpacing is the minimum time between two attempts, regardless of signs of life.
	retrySpacing = 20 * time.Millisecond
	// rejectedRetryDelay is the pause after the other replica has rejected a handshake. The same
	// value is the longest pause after errNotStored.
	rejectedRetryDelay = time.Second
	// snapshotRetryDelay and maxSnapshotRetryDelay are the first and the longest pause before a
	// snapshot is sent again.
	snapshotRetryDelay    = 200 * time.Millisecond
	maxSnapshotRetryDelay = 10 * time.Second
	// retryLogInterval is the time between two warnings about the same request.
	retryLogInterval = time.Minute
)

// errNotStored means that a follower could not write the entries to its disk.
var errNotStored = errors.New("the follower could not store the entries")

// retrier tracks the requests that a Transport is retrying instead of returning their errors to
// Raft.
//
// Retrying works around the backoff in hashicorp/raft (replicateTo in replication.go). The library
// sleeps after each failed AppendEntries, eventually for 10.24 s, and neither a successful
// heartbeat nor a new entry wakes it. A follower that was partitioned for 25 s would not catch up
// until ten seconds after the partition healed. TestPlainReplicationPausesAfterFailures in the
// librarybugs package demonstrates this.
//
// A failed AppendEntries is retried every 100 to 200 ms, and at each sign of life from the replica.
// That is safe because the leader of a term may repeat a request of that term at any time. Raft
// gets the error only once this replica has stopped leading that term, the other replica has left
// the configuration, or the transport has closed.
//
// The library also backs off when a follower cannot write the entries. Such a request may be 1 MiB
// in size, so it is retried at intervals that grow to one second.
//
// Heartbeats are not retried, because the library's backoff for them is at most half the heartbeat
// timeout.
type retrier struct {
	mu sync.Mutex
	// busy counts the requests to each replica that are being retried or may take long.
	busy map[string]int
	// lastErrors holds, for each replica, the last error of the AppendEntries that is being
	// retried.
	lastErrors map[string]error
}

// markBusy makes Transport.Busy return true for a replica until the returned function is called.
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

// markBusyAfter is like markBusy, but takes effect only after d.
func (r *retrier) markBusyAfter(id string, d time.Duration) (release func()) {
	busy := make(chan func(), 1)
	timer := time.AfterFunc(d, func() { busy <- r.markBusy(id) })
	return func() {
		if !timer.Stop() {
			(<-busy)()
		}
	}
}

// LastError returns the last error of the AppendEntries that is being retried for a replica, or
// nil.
func (t *Transport) LastError(id string) error {
	r := &t.retrier
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastErrors[id]
}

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

// Busy reports whether replication to a replica is being retried, or is in the middle of a snapshot
// or a slow or large request. Transferring leadership to such a replica would block all commits.
func (t *Transport) Busy(id string) bool {
	r := &t.retrier
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.busy[id] > 0
}

// stillValid reports whether this replica still leads the given term, and the other replica is
// still in the configuration.
func (t *Transport) stillValid(id raft.ServerID, term uint64) bool {
	r := t.Raft()
	return r != nil && leads(r, term) && t.IsServer(string(id))
}

// leads reports whether a server is the leader of a term that it has won. The two reads need no lock:
// terms only grow, and a server that has stepped down never leads the same term again.
func leads(server *raft.Raft, term uint64) bool {
	return server.State() == raft.Leader && server.CurrentTerm() == term
}

// AppendEntries implements raft.Transport. Every request except a heartbeat is retried, so the call
// may block for as long as this replica is the leader.
func (t *Transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if isHeartbeat(req) {
		return t.sendHeartbeat(id, to, req, resp)
	}
	err := t.appendInPieces(id, to, req, resp)
	if err == nil && resp.Success {
		t.catchUps.advance(id, req)
	}
	return err
}

// appendWithRetries sends a request until it gets a usable response or stillValid returns false.
// After a slow attempt the request is shortened; see shortenAfter.
func (t *Transport) appendWithRetries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	retries := retryLog{t: t, id: string(id), start: time.Now()}
	for {
		// The library builds requests from the live log, even after the term has ended. By then another
		// leader may be overwriting that log, and the request could mix the entries of both.
		if server := t.Raft(); server != nil && server.CurrentTerm() > req.Term {
			return raft.ErrLeadershipLost
		}
		// Get the channel before the attempt, so that a sign of life during the attempt is not
		// missed.
		alive := t.Peers.NextResponse(string(id))
		var response raft.AppendEntriesResponse
		sent := time.Now()
		err := t.AppendOnce(id, to, req, &response)
		if err == nil && notStored(req, &response) {
			err = errNotStored
		}
		if err == nil {
			*resp = response
			retries.succeeded()
			return nil
		}
		if !t.stillValid(id, req.Term) {
			return err
		}
		if retries.attempts == 0 {
			defer t.retrier.markBusy(string(id))()
			defer t.retrier.setLastError(string(id), nil)
		}
		t.retrier.setLastError(string(id), err)
		retries.failed(err)
		if time.Since(sent) >= shortenAfter {
			shorten(req)
		}
		wait := retryDelay(err)
		// The follower's disk may stay full for hours while it keeps responding to heartbeats, so
		// do not let those responses cut the pause short.
		if errors.Is(err, errNotStored) {
			alive = nil
			wait = min(time.Duration(retries.attempts)*wait, rejectedRetryDelay)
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

// notStored reports whether a response means that the follower could not write the entries, as
// opposed to having a newer term or lacking the preceding entry.
func notStored(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	return !resp.Success && !resp.NoRetryBackoff && resp.Term <= req.Term
}

// pause blocks until the wait duration has passed or the alive channel is closed, but always for at
// least retrySpacing. The result is false if the transport closes.
func (t *Transport) pause(alive <-chan struct{}, wait time.Duration) bool {
	select {
	case <-time.After(retrySpacing):
	case <-t.closed:
		return false
	}
	select {
	case <-time.After(wait - retrySpacing):
	case <-alive:
	case <-t.closed:
		return false
	}
	return true
}

// retryLog logs the retries of one request: after the second failure, then once a minute, and on
// success.
type retryLog struct {
	t     *Transport
	id    string
	start time.Time
	// logged is the time of the last warning, or zero.
	logged time.Time
	// attempts counts the failed attempts.
	attempts int
}

func (c *retryLog) failed(err error) {
	c.attempts++
	// A single failure is normal when a replica restarts.
	if c.attempts > 1 && (c.logged.IsZero() || time.Since(c.logged) >= retryLogInterval) {
		c.logged = time.Now()
		c.t.Log.Warn("cannot replicate to a replica; retrying", "name", c.t.Peers.Name(c.id), "id", c.id,
			"for", time.Since(c.start).Round(time.Millisecond), "attempts", c.attempts, "error", err)
	}
}

// succeeded logs the recovery, if the failures were logged.
func (c *retryLog) succeeded() {
	if !c.logged.IsZero() {
		c.t.Log.Info(fmt.Sprintf("replication to a replica resumed after %s",
			time.Since(c.start).Round(time.Millisecond)),
			"name", c.t.Peers.Name(c.id), "id", c.id, "attempts", c.attempts)
	}
}
