package wire

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

const (
	// holdMin and HoldMax bound the pause between two attempts of a held call. A sign of life ends it.
	holdMin = 100 * time.Millisecond
	HoldMax = 200 * time.Millisecond
	// holdSpacing is the least time between two attempts, however many signs of life there are.
	holdSpacing = 20 * time.Millisecond
	// holdRefused is the pause after a refusal.
	holdRefused = time.Second
	// snapshotAgain and snapshotAgainMax are the first and the longest pause between two attempts to send a snapshot.
	snapshotAgain    = 200 * time.Millisecond
	snapshotAgainMax = 10 * time.Second
	// holdTell is the time between two log lines about one replica.
	holdTell = time.Minute
)

// errRejected means that a follower could not write the entries to its disk.
var errRejected = errors.New("it does not take the entries")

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
type Holder struct {
	Server atomic.Pointer[raft.Raft] // set by Transport.HoldFor; nothing is held before
	Log    *slog.Logger
	Open   func(index, term uint64) (io.ReadCloser, error) // opens a snapshot again; nil to send none twice
	Book   *peers.Table                                    // records the results of calls

	ended chan struct{} // closed when the transport closes
	end   sync.Once

	mu   sync.Mutex
	held map[string]int // by id: number of calls that are held, or that may take long
	// failures holds the last error of each held AppendEntries, by id.
	failures map[string]error
}

// hold records that a call to a replica may take long, until release is called.
func (h *Holder) hold(id string) (release func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.held == nil {
		h.held = make(map[string]int)
	}
	h.held[id]++
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.held[id]--; h.held[id] == 0 {
			delete(h.held, id)
		}
	}
}

// holdAfter is like hold for a call that only counts as long once it has lasted for d.
func (h *Holder) holdAfter(id string, d time.Duration) (release func()) {
	held := make(chan func(), 1)
	timer := time.AfterFunc(d, func() { held <- h.hold(id) })
	return func() {
		if !timer.Stop() {
			(<-held)()
		}
	}
}

// Failure returns the last error of the AppendEntries that is being retried for a replica, or nil.
func (h *Holder) Failure(id string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failures[id]
}

// setFailure sets the result of Failure.
func (h *Holder) setFailure(id string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		delete(h.failures, id)
		return
	}
	if h.failures == nil {
		h.failures = make(map[string]error)
	}
	h.failures[id] = err
}

// Holds reports whether a call to a replica is held, or takes long because it sends a snapshot or many entries.
func (h *Holder) Holds(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.held[id] > 0
}

// HoldFor makes the transport hold calls from now on. r is the Raft that uses it.
func (t *Transport) HoldFor(r *raft.Raft) { t.Holder.Server.Store(r) }

// newHolder returns a Holder with an empty book.
func newHolder() Holder { return Holder{Book: peers.NewTable(), ended: make(chan struct{})} }

// stillValid reports whether a request of a term to a replica may still be sent.
func (h *Holder) stillValid(id raft.ServerID, term uint64) bool {
	r := h.Server.Load()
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

// InstallSnapshot implements raft.Transport. It may block for as long as this replica leads.
func (t *Transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	defer t.Holder.hold(string(id))()
	var again io.ReadCloser
	defer func() { closeSnapshot(again) }()
	for wait := snapshotAgain; ; wait = min(2*wait, snapshotAgainMax) {
		beat := &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}
		if err := t.appendHeld(id, to, beat, new(raft.AppendEntriesResponse)); err != nil {
			return err
		}
		t.catchUps.begin(id, req)
		var answer raft.InstallSnapshotResponse
		err := t.installOnce(id, to, req, &answer, data)
		if err == nil && (answer.Success || answer.Term > req.Term) {
			*resp = answer
			return nil
		}
		err = cmp.Or(err, errRejected)
		if t.Holder.Open == nil || !t.Holder.stillValid(id, req.Term) || !t.Holder.pause(nil, wait) {
			return err
		}
		closeSnapshot(again)
		var failed error
		if again, failed = t.Holder.Open(req.LastLogIndex, req.LastLogTerm); failed != nil {
			return errors.Join(err, failed)
		}
		data = again
	}
}

// closeSnapshot closes a snapshot that was opened, nil for none.
func closeSnapshot(c io.ReadCloser) {
	if c != nil {
		_ = c.Close()
	}
}

// installOnce sends a snapshot without holding the call.
func (t *Transport) installOnce(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	sent := time.Now()
	err := t.NetworkTransport.InstallSnapshot(id, to, req, resp, data)
	err = cmp.Or(err, t.checkAnswer(id, resp.Term))
	if err == nil && resp.Term == req.Term {
		t.Contacts.answered(string(id), req.Term, sent)
	}
	return err
}

// OpenSnapshot opens the snapshot that ends at the entry with this index and term.
func OpenSnapshot(store raft.SnapshotStore, index, term uint64) (io.ReadCloser, error) {
	list, err := store.List()
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	for _, meta := range list {
		if meta.Index == index && meta.Term == term {
			_, data, err := store.Open(meta.ID)
			if err != nil {
				return nil, fmt.Errorf("open the snapshot at entry %d: %w", index, err)
			}
			return data, nil
		}
	}
	return nil, fmt.Errorf("the snapshot at entry %d is kept no longer", index)
}

// Close implements raft.WithClose.
func (t *Transport) Close() error {
	t.Holder.end.Do(func() { close(t.Holder.ended) })
	err := t.NetworkTransport.Close()
	t.Accepted.Close()
	return err
}

// appendHeld sends a request until it is answered, or is not valid any more. It may shorten req:
// see shorten.
func (t *Transport) appendHeld(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	w := heldCall{h: &t.Holder, id: string(id), start: time.Now()}
	for {
		alive := t.Holder.Book.NextAnswer(string(id)) // before the attempt, so that none is missed
		var answer raft.AppendEntriesResponse
		sent := time.Now()
		err := t.AppendOnce(id, to, req, &answer)
		if err == nil && rejected(req, &answer) {
			err = errRejected
		}
		if err == nil {
			*resp = answer
			w.over()
			return nil
		}
		if !t.Holder.stillValid(id, req.Term) {
			return err
		}
		if w.attempts == 0 {
			defer t.Holder.hold(string(id))()
			defer t.Holder.setFailure(string(id), nil)
		}
		t.Holder.setFailure(string(id), err)
		w.failed(err)
		if time.Since(sent) >= shortenAfter {
			shorten(req)
		}
		wait := holdFor(err)
		if errors.Is(err, errRejected) { // its disk may be full for hours, while each heartbeat is a sign of life
			alive, wait = nil, min(time.Duration(w.attempts)*wait, holdRefused)
		}
		if !t.Holder.pause(alive, wait) {
			return err
		}
	}
}

// holdFor returns the pause after an attempt that failed with err.
func holdFor(err error) time.Duration {
	var history *errHistory
	if errors.As(err, &history) || strings.Contains(err.Error(), refusedBy) {
		return holdRefused
	}
	return holdMin + rand.N(HoldMax-holdMin)
}

// rejected reports whether a follower could not write the entries. The answer is another one if the
// follower has a newer term or lacks the entry before them.
func rejected(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	return !resp.Success && !resp.NoRetryBackoff && resp.Term <= req.Term
}

// pause blocks for the time wait, or until alive is closed, but at least for holdSpacing. It
// returns false when the transport closes.
func (h *Holder) pause(alive <-chan struct{}, wait time.Duration) bool {
	spaced := time.NewTimer(holdSpacing)
	defer spaced.Stop()
	select {
	case <-spaced.C:
	case <-h.ended:
		return false
	}
	due := time.NewTimer(wait - holdSpacing)
	defer due.Stop()
	select {
	case <-due.C:
	case <-alive:
	case <-h.ended:
		return false
	}
	return true
}

// heldCall logs a held call: after its second failure, then once a minute, and at its end.
type heldCall struct {
	h        *Holder
	id       string
	start    time.Time
	told     time.Time // of the last log line; zero for none
	attempts int       // that have failed
}

// failed counts and logs a failed attempt.
func (c *heldCall) failed(err error) {
	c.attempts++
	if c.attempts > 1 && (c.told.IsZero() || time.Since(c.told) >= holdTell) { // a restart causes one failure
		c.told = time.Now()
		c.h.Log.Warn("a replica cannot be reached: replication to it waits", "name", c.h.Book.Name(c.id), "id", c.id,
			"for", time.Since(c.start).Round(time.Millisecond), "attempts", c.attempts, "error", err)
	}
}

// over logs the end of a call, if its failures were logged.
func (c *heldCall) over() {
	if !c.told.IsZero() {
		c.h.Log.Info(fmt.Sprintf("a replica can be reached again after %s: replicating to it",
			time.Since(c.start).Round(time.Millisecond)),
			"name", c.h.Book.Name(c.id), "id", c.id, "attempts", c.attempts)
	}
}
