package elections

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// AccessPath is the path of Access.Serve.
	AccessPath = "/access"
	// accessInterval is the time between two attempts to connect to the leader.
	accessInterval = 2 * time.Second
	// accessLimit is how long the attempts fail before the leader counts as closed. It is longer
	// than one attempt takes.
	accessLimit = 3 * time.Second
)

// Access checks that the leader accepts new connections, and elects another one if a majority cannot connect.
//
// Raft goes on over connections that are open. So a leader may refuse all new ones without losing its lease. Its
// clock may have left the time of its certificates, or it has no free file descriptors. Then the changes of each
// replica fail once its own connection ends.
type Access struct {
	voter
	dialer Dialer
	paused func(since time.Time) bool
	fault  atomic.Pointer[accessFault] // nil while the leader accepts connections
}

// Dialer opens a new connection to a replica. *port.Port implements it.
type Dialer interface {
	Dial(ctx context.Context, kind byte, id string) (net.Conn, error)
}

// accessFault says since when a leader accepts no new connections from this replica.
type accessFault struct {
	leader string
	since  time.Time
	err    error // the newest
}

// NewAccess returns an Access, which does nothing before Run.
// paused reports whether this process was suspended at any point since the given time.
func NewAccess(cfg Config, dialer Dialer, paused func(since time.Time) bool) *Access {
	return &Access{voter: newVoter(cfg), dialer: dialer, paused: paused}
}

// Run connects to the leader again and again until the context ends. It then returns nil.
func (a *Access) Run(ctx context.Context) error {
	await.Tick(ctx, accessInterval, func(time.Duration) {
		a.check(ctx)
		if leader, err := a.Closed(); err != nil {
			a.replace(ctx, leader)
		}
	})
	return nil
}

// check connects to the leader once.
func (a *Access) check(ctx context.Context) {
	term := a.leadership.Term()
	leader := term.Leader
	if !term.HasLeader() || term.Own {
		a.fault.Store(nil)
		return
	}
	begun := time.Now()
	err := a.connect(ctx, leader)
	was := a.fault.Load()
	switch {
	case err == nil || a.paused(begun):
		a.fault.Store(nil)
	case was != nil && was.leader == leader && !a.paused(was.since):
		a.fault.Store(&accessFault{leader, was.since, err})
	default:
		a.fault.Store(&accessFault{leader, begun, err})
	}
}

// connect opens a new connection to a replica, and closes it.
func (a *Access) connect(ctx context.Context, id string) error {
	c, err := a.dialer.Dial(ctx, port.KindCall, id)
	if err != nil {
		return err
	}
	return c.Close()
}

// Closed returns the id of the leader, and why it has accepted no new connection for accessLimit.
// err is nil if it has. Closed does not block.
func (a *Access) Closed() (leader string, err error) {
	f := a.fault.Load()
	if f == nil || f.leader != a.leadership.Term().Leader || time.Since(f.since) < a.peers.ScaleTimeout(accessLimit) {
		return "", nil
	}
	return f.leader, f.err
}

// replace makes this replica stand for election if it can connect to a majority, none of that can
// connect to the leader, and this replica is to follow it.
func (a *Access) replace(ctx context.Context, leader string) {
	me, voters := a.id, a.servers.Voters()
	if !voters[me] {
		return
	}
	others := slices.DeleteFunc(a.servers.OtherVoters(), func(id string) bool { return id == leader })
	reached := await.AnswersOf(others, func(id string) (bool, error) { return true, a.connect(ctx, id) })
	answers := rpc.GetEach[accessAnswer](ctx, a.client, slices.Collect(maps.Keys(reached)),
		AccessPath+"?id="+url.QueryEscape(leader))
	answers[me] = a.answer(ctx, leader)
	if nextLeader(len(voters), answers) != me || a.leadership.Term().Leader != leader {
		return
	}
	a.campaign("the leader accepts no new connections from a majority", leader)
}

// accessAnswer is what a voter knows of a leader. Ended means that the voter cannot connect to it.
type accessAnswer struct {
	answer
	Follows bool `json:"follows"` // the voter still hears that leader
}

// nextLeader returns the id of the voter that should replace a leader, "" unless a majority cannot
// connect to that. It is one that still follows it, because others do not know that they should
// stand.
func nextLeader(voters int, answers map[string]accessAnswer) string {
	all, following := make(map[string]answer), make(map[string]answer)
	for id, a := range answers {
		all[id] = a.answer
		if a.Follows {
			following[id] = a.answer
		}
	}
	if _, majority := successor(voters, all); !majority {
		return ""
	}
	id, _ := successor(0, following)
	return id
}

// answer returns what this replica knows of a leader. If it hears no leader, it tries to connect, for probeTimeout at most.
func (a *Access) answer(ctx context.Context, leader string) accessAnswer {
	closed, _ := a.Closed()
	known := a.leadership.Term().Leader
	ended := closed != "" && closed == leader
	if known == "" && a.servers.Voters()[leader] {
		ctx, cancel := context.WithTimeout(ctx, a.peers.ScaleTimeout(probeTimeout))
		defer cancel()
		ended = a.connect(ctx, leader) != nil
	}
	return accessAnswer{a.ownAnswer(ended), known == leader}
}

// Serve answers another voter what this one knows of the leader with the `id` in the query.
func (a *Access) Serve(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(a.answer(req.Context(), req.URL.Query().Get("id")))
}
