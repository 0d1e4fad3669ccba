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
	// accessInterval is how often a follower opens a test connection to the leader.
	accessInterval = 2 * time.Second
	// accessLimit is how long test connections must fail before the leader counts as inaccessible.
	// The limit is longer than a single connection attempt takes.
	accessLimit = 3 * time.Second
)

// Access checks that the leader accepts new connections, and replaces the leader if a majority of
// the voters cannot connect.
//
// Raft keeps running over established connections, so a leader can reject all new connections
// without losing its lease. That happens when the leader's clock is outside the validity period of
// its certificates, or when the leader runs out of file descriptors. A follower can then no longer
// commit changes once its existing connection to the leader closes.
type Access struct {
	voter
	dialer Dialer
	paused func(since time.Time) bool
	// fault is nil while the leader accepts connections.
	fault atomic.Pointer[accessFault]
	// campaigned is when this replica last started an election to replace a leader, or nil.
	campaigned atomic.Pointer[time.Time]
}

// Dialer opens a new connection to a replica. *port.Port implements it.
type Dialer interface {
	Dial(ctx context.Context, kind byte, id string) (net.Conn, error)
}

// accessFault records when this replica's connections to a leader began to fail.
type accessFault struct {
	leader string
	since  time.Time
	err    error // err is the most recent failure.
}

// NewAccess returns an Access, which does nothing until Run is called. The paused function reports
// whether this process was suspended at any point since the given time.
func NewAccess(cfg Config, dialer Dialer, paused func(since time.Time) bool) *Access {
	return &Access{voter: newVoter(cfg), dialer: dialer, paused: paused}
}

// Run tests the connection to the leader periodically until ctx is canceled, and then returns nil.
func (a *Access) Run(ctx context.Context) error {
	await.Tick(ctx, accessInterval, func(time.Duration) {
		a.check(ctx)
		if leader, err := a.Closed(); err != nil {
			a.replace(ctx, leader)
		}
	})
	return nil
}

// check makes one test connection to the leader and records the result.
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

// Closed returns the leader's ID and the latest error if new connections to the leader have been
// failing for accessLimit. If they have not, err is nil. Closed does not block.
func (a *Access) Closed() (leader string, err error) {
	f := a.fault.Load()
	if f == nil || f.leader != a.leadership.Term().Leader || time.Since(f.since) < a.peers.ScaleTimeout(accessLimit) {
		return "", nil
	}
	return f.leader, f.err
}

// replace starts an election if two conditions hold. A majority of the voters must be reachable and
// report that they cannot connect to the leader, and nextLeader must pick this replica.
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
	a.campaigned.Store(new(time.Now()))
	a.campaign("a majority of voters cannot connect to the leader", leader)
}

// accessAnswer is a voter's report on whether it can connect to a leader. The embedded Ended field
// is true if the voter cannot connect.
type accessAnswer struct {
	answer
	// Follows is true if the voter still receives that leader's heartbeats, or has just started an
	// election to replace it.
	Follows bool `json:"follows"`
}

// nextLeader returns the ID of the voter that should take over from a leader to which a majority
// cannot connect. If there is no such majority, it returns "". Only voters that still follow the
// leader are eligible, because only those voters run the check that starts the election.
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

// answer reports whether this replica can connect to a leader. If this replica currently knows no
// leader, answer makes a test connection to find out. That takes at most probeTimeout.
func (a *Access) answer(ctx context.Context, leader string) accessAnswer {
	closed, _ := a.Closed()
	known := a.leadership.Term().Leader
	ended := closed != "" && closed == leader
	if known == "" && a.servers.Voters()[leader] {
		ctx, cancel := context.WithTimeout(ctx, a.peers.ScaleTimeout(probeTimeout))
		defer cancel()
		ended = a.connect(ctx, leader) != nil
	}
	return accessAnswer{a.ownAnswer(ended), known == leader || (known == "" && a.isCampaigning())}
}

// isCampaigning reports whether this replica has just started an election. The other voters learn of the
// election only after this replica has written its own vote, and must not start a second one meanwhile.
func (a *Access) isCampaigning() bool {
	began := a.campaigned.Load()
	return began != nil && time.Since(*began) < a.peers.ScaleTimeout(accessLimit)
}

// Serve tells another voter whether this replica can connect to the leader whose ID is in the
// query.
func (a *Access) Serve(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(a.answer(req.Context(), req.URL.Query().Get("id")))
}
