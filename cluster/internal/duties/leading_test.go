package duties

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/view"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/raftleader"
)

// leading is the leader of a cluster whose servers are in memory. Its registry is real. The others
// answer calls as the test says. The clock is that of synctest, so waiting takes no time.
type leading struct {
	*Leader
	raft *raftleader.Server

	mu     sync.Mutex
	others map[string]*other // by id
}

// other is another replica.
type other struct {
	*raftleader.Server
	stats peers.Stats // the end of its log is that of the Server
	reach reachAnswer
	asked func(Request) (string, error) // carries out the requests to a leader
}

// leads returns the replica "me", which leads the given other voters. Their names are their ids. It
// has to be called in a bubble of synctest.
func leads(t *testing.T, voters ...string) *leading {
	t.Helper()
	l := &leading{others: make(map[string]*other)}
	registry, applied := fsm.New(), new(await.Progress)
	ids := []raft.ServerID{"me"}
	for _, id := range voters {
		ids = append(ids, raft.ServerID(id))
	}
	all := raftleader.Cluster(t, &machine{registry: registry, applied: applied}, ids...)
	l.raft = all[0]
	port := &wire.Port{Book: peers.NewTable(), Keys: new(keys.Store)}
	v := &view.View{
		Log:       slog.New(slog.DiscardHandler),
		Raft:      l.raft.Raft,
		Registry:  registry,
		Members:   gossip.NewMembers(),
		Port:      port,
		Caller:    wire.NewClient(port),
		Transport: &wire.Transport{Disk: new(storage.DiskWatch)},
		Stores:    &storage.Stores{Log: raft.NewInmemStore()},
		Data:      &storage.DataPath{ID: "me", Name: "me"},
		Paused:    func(time.Time) bool { return false },
		Applied:   applied,
	}
	v.Caller.HTTP.Transport.(*http.Transport).RegisterProtocol("http", l) // for all kinds of calls
	v.Configuration = servers.NewConfiguration("me", v.Raft, v.Caller)
	v.Leadership = servers.NewLeadership("me", v.Raft)
	// a test may put another one in its place
	go func(of *servers.Leadership) { _ = of.Follow(t.Context(), v.Raft) }(v.Leadership)
	v.FailureDetector = peers.NewFailureDetector(peers.DetectorConfig{
		ID:      "me",
		Local:   &ownAnswers{v.Configuration, peers.Stats{ID: "me"}},
		Table:   port.Book,
		Members: v.Members,
		Pinger:  deaf{},
		Asker:   v.Caller,
	})
	cfg := Config{
		RaftTimeout:       500 * time.Millisecond,
		IsolationTimeout:  15 * time.Second,
		ReplicaGrace:      time.Minute,
		DeadAfter:         30 * time.Second,
		TombstoneLifetime: 45 * time.Second,
		KnownFormat:       func() uint64 { return KnownFormat },
	}
	l.Leader = New(v, cfg, NewSeen(), hclog.NewNullLogger(), func(err error) { t.Errorf("closed: %v", err) })
	l.JoinsOtherCluster = func() string { return "" }
	v.Members.Put(l.member("me", "me"))
	for i, id := range voters {
		l.adds(id, id, all[i+1])
	}
	l.settle(t)
	return l
}

// settle commits an entry, so that the leader knows what is committed.
func (l *leading) settle(t *testing.T) {
	t.Helper()
	if err := l.view.Raft.Barrier(time.Minute).Error(); err != nil {
		t.Fatal(err)
	}
}

// adds makes gossip report another replica, which is alive.
func (l *leading) adds(id, name string, s *raftleader.Server) *other {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := &other{Server: s, stats: peers.Stats{ID: id}}
	l.others[id] = o
	m := l.member(id, name)
	l.view.Port.Book.LearnGossip(m)
	l.view.Members.Put(m)
	return o
}

// member returns what gossip says of a new replica of this version.
func (*leading) member(id, name string) gossip.Member {
	return gossip.Member{
		Meta:   gossip.Meta{ID: id, Name: name, Format: KnownFormat, Incarnation: 1, Start: 1, Nonce: 1},
		Node:   id,
		Gossip: id + ":4163",
		Alive:  true,
	}
}

// newcomer adds a replica that is part of no cluster.
func (l *leading) newcomer(t *testing.T, id string) *other {
	return l.adds(id, id, raftleader.Newcomer(t, raft.ServerID(id), l.raft))
}

// kills ends another replica, and waits until it counts as dead.
func (l *leading) kills(t *testing.T, id string) {
	t.Helper()
	l.cuts(id)
	gone, _ := l.view.Members.Get(id)
	gone.Alive, gone.Gone = false, time.Now()
	l.view.Members.Put(gone)
	eventually.True(t, time.Minute, id+" is dead", func() error { return l.view.CheckDead(t.Context(), id) })
}

// cuts ends the connections with another replica. It may only be paused.
func (l *leading) cuts(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.others[id].Server; s != nil {
		s.Disconnect(l.raft)
	}
	delete(l.others, id)
}

// RoundTrip answers the calls of the leader to others.
func (l *leading) RoundTrip(req *http.Request) (*http.Response, error) {
	l.mu.Lock()
	o := l.others[req.URL.Host]
	l.mu.Unlock()
	if o == nil {
		return nil, errors.New("no answer")
	}
	var answer any
	switch req.URL.Path {
	case wire.StatsPath:
		s := o.stats
		if o.Server != nil {
			s.LastIndex, s.LastTerm = o.LastIndex(), l.raft.CurrentTerm()
		}
		answer = s
	case ReachPath:
		answer = o.reach
	case RequestsPath:
		var r Request
		if err := json.NewDecoder(req.Body).Decode(&r); err != nil {
			return nil, err
		}
		answer = replyOf(o.asked(r))
	}
	body, err := json.Marshal(answer)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(body))}, err
}

// deaf implements peers.Pinger. No replica answers gossip's ping.
type deaf struct{}

func (deaf) Answers(string) bool { return false }

// machine applies the log to a registry, as a replica does.
type machine struct {
	raft.MockFSM
	registry *fsm.Registry
	applied  *await.Progress
}

// ApplyBatch implements raft.BatchingFSM.
func (m *machine) ApplyBatch(entries []*raft.Log) []any {
	results := make([]any, len(entries))
	for i, e := range entries {
		if e.Type == raft.LogCommand {
			if o, err := m.registry.Apply(e.Index, e.Data); err != nil {
				results[i] = RefusedEntry{err}
			} else if o.Err != nil {
				results[i] = RefusedEntry{o.Err}
			}
		}
		m.applied.Set(e.Index)
	}
	return results
}

// during runs a duty until the function returns.
func during(t *testing.T, duty func(context.Context), f func()) {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		duty(ctx)
	}()
	f()
	end()
	<-ended
}

// hasKeys makes the cluster one with keys.
func (l *leading) hasKeys(t *testing.T) {
	t.Helper()
	data, err := storage.OpenDataPath(t.TempDir(), "me", false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(data.Close)
	data.ID = "me"
	l.view.Data = data
	err = errors.Join(data.Enter(storage.Admitted, func(me *storage.Identity) { me.Cluster = "mine" }),
		l.view.Port.Keys.Update(func(keys.Keys) (keys.Keys, error) { return keys.First("mine"), nil }))
	if err != nil {
		t.Fatal(err)
	}
}
