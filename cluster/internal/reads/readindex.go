package reads

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// readIndexWait limits ReadFresh, its retries included.
	readIndexWait = time.Second
	// roundWait limits one request for a read index.
	roundWait  = 500 * time.Millisecond
	roundRetry = 10 * time.Millisecond
	// slowAnswer is when a leader that has no index yet answers with an error. It is less than rpc.CallTimeout,
	// because followers must get an answer: they take a leader that does not answer for lost.
	slowAnswer = rpc.CallTimeout * 4 / 5

	termPath = "/term"
)

// ReadWait is how long Read waits for changes that were answered OK.
const ReadWait = 250 * time.Millisecond

// Read returns the newest committed state of the registry here. It waits, for ReadWait at most,
// until the changes of a topic are applied for which clients of this replica were answered OK. With
// "" it waits for those of all topics. It returns api.ErrNotReady if this replica has not caught up
// since its start.
func (r *Reads) Read(ctx context.Context, topic string) (*fsm.State, error) {
	if r.journal.Applied.Load() == 0 {
		return nil, api.ErrNotReady
	}
	if acked := r.journal.AckedFor(topic); acked > r.journal.Applied.Load() && r.space.Full() == nil {
		ctx, cancel := context.WithTimeout(ctx, r.readWait)
		defer cancel()
		_ = r.journal.Wait(ctx, acked) // after a timeout the state is returned as it is
	}
	return r.registry.State(), nil
}

// ReadFresh waits until this replica has applied what a read of the given consistency must see, and returns the newest
// state. topic is as for Read. After a second it returns api.ErrNoLeader or api.ErrNotConfirmed.
func (r *Reads) ReadFresh(ctx context.Context, level consistency.Level, topic string) (*fsm.State, error) {
	if level == consistency.Local {
		return r.Read(ctx, topic)
	}
	ctx, cancel := context.WithTimeout(ctx, readIndexWait)
	defer cancel()
	rounds := r.LinearizableIndex
	if level == consistency.Leader {
		rounds = r.LeaderIndex
	}
	for {
		index, err := rounds.Do(ctx)
		if err == nil {
			err = r.applied.Wait(ctx, index)
		}
		if err == nil {
			return r.Read(ctx, topic)
		}
		if !await.Sleep(ctx, roundRetry) {
			if !r.leadership.Term().HasLeader() {
				return nil, api.ErrNoLeader
			}
			return nil, fmt.Errorf("%w: %w", api.ErrNotConfirmed, err)
		}
	}
}

// askIndex returns a function that gets a read index of the given consistency from the leader. It takes at most half a
// second.
func (r *Reads) askIndex(level consistency.Level) func(context.Context) (uint64, error) {
	return func(ctx context.Context) (uint64, error) {
		ctx, cancel := context.WithTimeout(ctx, r.peers.ScaleTimeout(roundWait))
		defer cancel()
		switch term := r.leadership.Term(); {
		case !term.HasLeader():
			return 0, api.ErrNoLeader
		case term.Own:
			return r.readIndex(ctx, level)
		default:
			return r.client.Number(ctx, term.Leader, rpc.ReadIndexPath+"?level="+level.String())
		}
	}
}

// errNotLeading means that this replica is not the leader, or has not committed an entry in its term yet.
var errNotLeading = errors.New("this replica is not the leader, or has not committed anything in its term yet")

// readIndex returns the read index of this replica, which must be the leader. A replica that has applied the log up to
// it has applied all that was committed when readIndex was called. It blocks until the registry here has applied that
// much.
//
// This is Raft's readIndex (Ongaro's thesis, 6.4) with one change. The library's VerifyLeader also counts answers to
// heartbeats that were sent before the call, so readIndex asks the voters for their terms instead.
func (r *Reads) readIndex(ctx context.Context, level consistency.Level) (uint64, error) {
	term := r.leadership.Term()
	if _, established := term.Established(); !established {
		return 0, errNotLeading
	}
	committed := r.raft.CommitIndex()
	if mustConfirm(level, time.Since(r.lastMajority(time.Now())), r.raftTimeout) {
		if err := r.confirmLeadership(ctx, term.Number); err != nil {
			return 0, err
		}
	}
	if r.leadership.Term() != term {
		return 0, errNotLeading
	}
	// an established leader commits no entry that the registry does not get
	if r.applied.Wait(ctx, committed) != nil {
		return 0, api.ErrNotReached
	}
	return r.registry.Head().Index(), nil
}

// mustConfirm reports whether a leader has to ask the voters before it answers a read. It heard from a majority contact
// ago. After the lease another replica may have been elected, and this one may not notice, because Raft's main loop
// stands still while the disk hangs.
func mustConfirm(level consistency.Level, contact, lease time.Duration) bool {
	return level == consistency.Linearizable || contact > lease
}

// confirmLeadership asks all voters for their terms at the same time. It returns nil as soon as a majority is in the
// given term, in which this replica is the leader. A voter in that term has not voted in a later one, so no later
// leader can have committed anything when the requests were sent.
func (r *Reads) confirmLeadership(ctx context.Context, term uint64) error {
	voters := r.servers.Voters()
	agreed := make(chan bool, len(voters))
	count := tally{needed: answersNeeded(voters, r.id)}
	for id := range voters {
		if id == r.id {
			continue
		}
		if r.askTerm(id, func(theirs uint64, err error) { agreed <- err == nil && theirs == term }) {
			count.open++
		}
	}
	for !count.decided() {
		select {
		case yes := <-agreed:
			count = count.after(yes)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if !count.confirmed() {
		return errors.New("no majority has confirmed that this replica is the leader")
	}
	return nil
}

// tally counts the voters that confirm a leader.
type tally struct {
	needed int // how many more have to confirm it
	open   int // how many have not answered yet
}

// after returns the tally after one more answer.
func (t tally) after(agrees bool) tally {
	t.open--
	if agrees {
		t.needed--
	}
	return t
}

// confirmed reports whether enough voters have confirmed the leader.
func (t tally) confirmed() bool { return t.needed <= 0 }

// decided reports whether no answer can change the result any more.
func (t tally) decided() bool { return t.confirmed() || t.open == 0 }

// answersNeeded returns how many other voters form a majority together with the leader, whose id is given. The leader
// need not be a voter.
func answersNeeded(voters map[string]bool, leader string) int {
	need := servers.Quorum(len(voters))
	if voters[leader] {
		need--
	}
	return need
}

// askTerm asks a voter for its term and calls answered with the result, within rpc.CallTimeout and on another
// goroutine. It returns false and does nothing if that voter has not answered the last request yet. The request goes on
// when its caller no longer needs it, because a cancelled one would cost the connection.
func (r *Reads) askTerm(id string, answered func(term uint64, err error)) bool {
	if _, busy := r.unanswered.LoadOrStore(id, true); busy {
		return false
	}
	r.background.Go(func() {
		term, err := r.client.Number(context.Background(), id, termPath)
		r.unanswered.Delete(id)
		answered(term, err)
	})
	return true
}

// RegisterHandlers adds the handlers for requests of other replicas: for this replica's term, and for a read index.
// Both answer with a decimal number.
func (r *Reads) RegisterHandlers(mux *http.ServeMux) {
	write := func(w http.ResponseWriter, n uint64) { _, _ = w.Write(strconv.AppendUint(nil, n, 10)) }
	mux.HandleFunc("GET "+termPath, func(w http.ResponseWriter, _ *http.Request) {
		write(w, r.raft.CurrentTerm())
	})
	mux.HandleFunc("GET "+rpc.ReadIndexPath, func(w http.ResponseWriter, req *http.Request) {
		rounds := r.LinearizableIndex
		if req.URL.Query().Get("level") == consistency.Leader.String() {
			rounds = r.LeaderIndex
		}
		if !r.leadership.Term().Own { // it must not pass the request on, because two replicas might do so for ever
			http.Error(w, errNotLeading.Error(), http.StatusServiceUnavailable)
			return
		}
		majority := r.lastMajority(time.Now()) // before the index, so that the index covers what was committed by then
		ctx, cancel := context.WithTimeout(req.Context(), r.peers.ScaleTimeout(slowAnswer))
		defer cancel()
		index, err := rounds.Do(ctx)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set(rpc.AgeHeader, strconv.FormatInt(time.Since(majority).Microseconds(), 10))
		write(w, index)
	})
}
