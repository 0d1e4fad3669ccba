package elections

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// EndedPath is the path of Succession.Serve.
	EndedPath = "/ended"
	// An exiting process closes its sockets one by one, so its listener may still be open at the
	// first attempt. A probe therefore makes several attempts.
	probeAttempts = 5
	probeRetry    = 5 * time.Millisecond
	// probeTimeout bounds all attempts of one probe. This timeout is shorter than rpc.CallTimeout.
	probeTimeout = 200 * time.Millisecond
)

// Succession elects a new leader as soon as the leader's process exits.
//
// Raft alone would wait for missed heartbeats, which takes one to two times -raft-timeout. But when
// a process exits, its connections close and its machine refuses new ones. A follower that observes
// both signs asks the other voters whether they observe the same. If a majority does, the leader
// cannot commit anything, and the voter with the longest log starts an election. A process that has
// already restarted also counts as exited, because the new process is not the leader.
//
// A paused, hung or partitioned leader does not refuse connections. A dead machine does not refuse
// them either. Those cases are left to Raft's own timeout.
type Succession struct {
	voter
	// The ended channel receives the leader's ID when a Raft connection from the leader closes.
	ended chan string
}

// NewSuccession returns a Succession, which does nothing until Run is called.
func NewSuccession(cfg Config) *Succession {
	return &Succession{voter: newVoter(cfg), ended: make(chan string, 1)}
}

// Ended must be called when a Raft connection from a replica closes. The call does not block.
func (w *Succession) Ended(id string) {
	if id != "" && id == w.leadership.Term().Leader {
		select {
		case w.ended <- id:
		default:
		}
	}
}

// Run replaces each leader whose process exits. It returns nil when ctx is canceled.
func (w *Succession) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case id := <-w.ended:
			for w.leadership.Term().Leader == id && w.servers.Voters()[w.id] && w.probe(ctx, id).Ended {
				w.succeed(ctx, id)
				// Pause and try again, in case a voter responded too late.
				await.Sleep(ctx, probeRetry)
			}
		}
	}
}

// succeed starts an election if a majority agrees that the leader has exited, and this replica is
// the best successor.
func (w *Succession) succeed(ctx context.Context, leader string) {
	id, ok := successor(len(w.servers.Voters()), w.ask(ctx, leader))
	if !ok || id != w.id || w.leadership.Term().Leader != leader {
		return
	}
	w.campaign("the leader's process has exited", leader)
}

// answer is a voter's report on whether the leader is gone, together with the facts that rank the
// voter as a successor.
type answer struct {
	// Ended is true if nothing listens at the leader's addresses, or if the process there is not
	// the leader.
	Ended bool `json:"ended"`
	// LastIndex and LastTerm describe the last entry in the voter's own log.
	LastIndex uint64 `json:"last_index"`
	LastTerm  uint64 `json:"last_term"`
	// Slow is true if the voter's disk is slow. See storage.SlowWrite.
	Slow bool `json:"slow"`
}

// before reports whether the receiver describes a better successor than the argument does. The
// voter with the more up-to-date log always wins, because it would not vote for the other voter.
func (a answer) before(b answer) bool {
	if a.LastTerm != b.LastTerm || a.LastIndex != b.LastIndex {
		return a.LastTerm > b.LastTerm || a.LastTerm == b.LastTerm && a.LastIndex > b.LastIndex
	}
	return !a.Slow && b.Slow
}

// successor returns the ID of the voter that should start an election. Among the voters that report
// the leader as gone, it prefers the longest log, then a fast disk, then the lowest ID. The ok
// result is true only if a majority of the voters report the leader as gone.
func successor(voters int, answers map[string]answer) (best string, ok bool) {
	agree := 0
	// The iteration order does not matter, because IDs break ties.
	for id, a := range answers {
		if !a.Ended {
			continue
		}
		agree++
		if b := answers[best]; best == "" || a.before(b) || !b.before(a) && id < best {
			best = id
		}
	}
	return best, agree >= servers.Quorum(voters)
}

// probe asks a replica whether it is still the leader. It blocks for probeTimeout at most.
func (w *Succession) probe(ctx context.Context, id string) answer {
	ctx, cancel := context.WithTimeout(ctx, w.peers.ScaleTimeout(probeTimeout))
	defer cancel()
	ended := false
	for range probeAttempts {
		is, err := w.client.Stats(ctx, id)
		if ended = port.IsAbsent(err) || err == nil && !is.Leader; ended || err == nil ||
			!await.Sleep(ctx, probeRetry) {
			break
		}
	}
	return w.ownAnswer(ended)
}

// ask makes every voter, including this replica, probe the leader. It returns the responses by
// voter ID.
func (w *Succession) ask(ctx context.Context, leader string) map[string]answer {
	mine := w.probe(ctx, leader)
	others := slices.DeleteFunc(w.servers.OtherVoters(), func(id string) bool { return id == leader })
	answers := rpc.GetEach[answer](ctx, w.client, others, EndedPath+"?id="+url.QueryEscape(leader))
	answers[w.id] = mine
	return answers
}

// Serve handles another voter's request to probe a replica. The query contains the ID of that
// replica.
func (w *Succession) Serve(rw http.ResponseWriter, req *http.Request) {
	var a answer
	if id := req.URL.Query().Get("id"); id != w.id && w.servers.Voters()[id] {
		a = w.probe(req.Context(), id)
		if a.Ended {
			// The replica has exited, so wake Run to consider an election. Run's own probe may have
			// come too early to see the exit.
			w.Ended(id)
		}
	}
	rw.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(rw).Encode(a)
}
