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
	// The sockets of a process end one after another, so a replica looks several times.
	probeAttempts = 5
	probeRetry    = 5 * time.Millisecond
	// probeTimeout bounds one look, and is shorter than rpc.CallTimeout.
	probeTimeout = 200 * time.Millisecond
)

// Succession elects a new leader when the process of the leader has ended.
//
// Raft would wait until it misses heartbeats, for one to two times -raft-timeout. But when a
// process ends, its connections end too, and its machine refuses new ones. A follower that notices
// both asks the other voters whether they see the same. If a majority does, the leader can commit
// nothing, and the voter with the longest log stands for election.
//
// The same happens if the process has started again meanwhile, because it does not lead then.
//
// A leader that is paused, hangs, or is cut off refuses no connection. Neither does a machine that
// has died. Then Raft's own timeout decides.
type Succession struct {
	voter
	ended chan string // id of a replica that has closed a connection
}

// NewSuccession returns a Succession, which does nothing before Run.
func NewSuccession(cfg Config) *Succession {
	return &Succession{voter: newVoter(cfg), ended: make(chan string, 1)}
}

// Ended notes that a connection of Raft with a replica has ended. It does not block.
func (w *Succession) Ended(id string) {
	if id != "" && id == w.leadership.Term().Leader {
		select {
		case w.ended <- id:
		default:
		}
	}
}

// Run waits for the end of leaders, until the context ends. It then returns nil.
func (w *Succession) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case id := <-w.ended:
			for w.leadership.Term().Leader == id && w.servers.Voters()[w.id] && w.probe(ctx, id).Ended {
				w.succeed(ctx, id)
				await.Sleep(ctx, probeRetry) // a voter may not have answered in time
			}
		}
	}
}

// succeed makes this replica stand for election if a majority sees that the leader has ended, and
// this replica is to follow it.
func (w *Succession) succeed(ctx context.Context, leader string) {
	id, ok := successor(len(w.servers.Voters()), w.ask(ctx, leader))
	if !ok || id != w.id || w.leadership.Term().Leader != leader {
		return
	}
	w.campaign("the leader's process has ended", leader)
}

// answer is what a voter knows of another replica.
type answer struct {
	Ended bool `json:"ended"` // no process listens at its addresses, or one that does not lead
	// LastIndex and LastTerm are those of the newest entry in the voter's own log.
	LastIndex uint64 `json:"last_index"`
	LastTerm  uint64 `json:"last_term"`
	Slow      bool   `json:"slow"` // its disk is, see storage.SlowWrite
}

// before reports whether a voter with this answer should lead rather than another. The one with the
// longer log has to, because the other would not get its vote.
func (a answer) before(b answer) bool {
	if a.LastTerm != b.LastTerm || a.LastIndex != b.LastIndex {
		return a.LastTerm > b.LastTerm || a.LastTerm == b.LastTerm && a.LastIndex > b.LastIndex
	}
	return !a.Slow && b.Slow
}

// successor returns the id of the voter that should stand for election. Among the voters that say
// that the leader has ended, it has the longest log, or among several a fast disk, or the lowest
// id. ok is false unless a majority of all voters says so.
func successor(voters int, answers map[string]answer) (best string, ok bool) {
	agree := 0
	for id, a := range answers { // order does not matter: the ids decide between equal logs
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

// look asks a replica whether it leads. It blocks for probeTimeout at most.
func (w *Succession) probe(ctx context.Context, id string) answer {
	ctx, cancel := context.WithTimeout(ctx, w.peers.ScaleTimeout(probeTimeout))
	defer cancel()
	ended := false
	for range probeAttempts {
		is, err := w.client.Stats(ctx, id)
		if ended = port.IsAbsent(err) || err == nil && !is.Leader; ended || err == nil || !await.Sleep(ctx, probeRetry) {
			break
		}
	}
	return w.ownAnswer(ended)
}

// ask lets all voters look, this replica too. The result has those that have answered.
func (w *Succession) ask(ctx context.Context, leader string) map[string]answer {
	mine := w.probe(ctx, leader)
	others := slices.DeleteFunc(w.servers.OtherVoters(), func(id string) bool { return id == leader })
	answers := rpc.GetEach[answer](ctx, w.client, others, EndedPath+"?id="+url.QueryEscape(leader))
	answers[w.id] = mine
	return answers
}

// Serve answers another voter whether the replica with the `id` in the query still leads.
func (w *Succession) Serve(rw http.ResponseWriter, req *http.Request) {
	var a answer
	if id := req.URL.Query().Get("id"); id != w.id && w.servers.Voters()[id] {
		a = w.probe(req.Context(), id)
		if a.Ended {
			w.Ended(id) // when this replica looked itself, the process may still have answered
		}
	}
	rw.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(rw).Encode(a)
}
