package duties

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/raftleader"
	"github.com/raftlookupd/raftlookupd/internal/tuning"
)

// leading is the leader of a cluster whose servers are in memory. Its registry is real. The others
// answer calls as the test says. The clock is that of synctest, so waiting takes no time.
type leading struct {
	*Leader
	raft     *raftleader.Server
	keyStore *keys.Store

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
	cfg := leaderConfig(t, l.raft.Raft, registry, l)
	cfg.Applied = applied
	cfg.Settings = tuning.Settings{
		RaftTimeout:       500 * time.Millisecond,
		IsolationTimeout:  15 * time.Second,
		ReplicaGrace:      time.Minute,
		DeadAfter:         30 * time.Second,
		TombstoneLifetime: 45 * time.Second,
	}
	go func() { _ = cfg.Leadership.Follow(t.Context(), cfg.Raft) }()
	l.Leader = New(cfg)
	l.keyStore = cfg.Keys
	l.members.Put(l.member("me", "me"))
	for i, id := range voters {
		l.adds(id, id, all[i+1])
	}
	l.settle(t)
	return l
}

// leaderConfig returns the Config of the replica "me". Its RPCs go to others, and its Raft transport
// cannot connect to anything.
func leaderConfig(t *testing.T, node *raft.Raft, registry *fsm.Registry, others http.RoundTripper) Config {
	table, members := peers.NewTable(), gossip.NewMembers()
	client := rpc.NewClientWithTransport(others, table)
	configuration := servers.NewConfiguration("me", node, client)
	leadership := servers.NewLeadership("me", node)
	dialer := make(refusingDialer, 9)
	transport := raftnet.New(raftnet.Config{ID: "me", Dialer: dialer, Peers: table})
	t.Cleanup(func() { _ = transport.Close() })
	return Config{
		KnownFormat: func() uint64 { return KnownFormat },
		Paused:      func(time.Time) bool { return false },
		Fail:        func(err error) { t.Errorf("closed: %v", err) },
		Data:        &storage.DataPath{ID: "me", Name: "me"},
		Disk:        new(storage.DiskWatch),
		Keys:        new(keys.Store),
		Raft:        node,
		Transport:   transport,
		Servers:     configuration,
		Leadership:  leadership,
		Registry:    registry,
		Applied:     new(await.Progress),
		Seen:        NewSeen(),
		Directory: servers.NewDirectory(servers.DirectoryConfig{
			ID:         "me",
			Servers:    configuration,
			Leadership: leadership,
			Registry:   registry,
			Members:    members,
			Peers:      table,
		}),
		Members: members,
		Peers:   table,
		Detector: peers.NewFailureDetector(peers.DetectorConfig{
			ID:      "me",
			Local:   &ownAnswers{configuration, peers.Stats{ID: "me"}},
			Table:   table,
			Members: members,
			Pinger:  deaf{},
			Asker:   client,
		}),
		Dialer:     dialer,
		Client:     client,
		Isolation:  isolated(false),
		Membership: joinAdvice(""),
		Log:        slog.New(slog.DiscardHandler),
	}
}

// refusingDialer fails every dial, and records the IDs of the first few.
type refusingDialer chan string

func (d refusingDialer) Dial(_ context.Context, _ byte, id string) (net.Conn, error) {
	select {
	case d <- id:
	default:
	}
	return nil, errors.New("connection refused")
}

// isolated implements Isolation.
type isolated bool

func (i isolated) IsIsolated() bool { return bool(i) }

// joinAdvice implements Membership.
type joinAdvice string

func (j joinAdvice) JoinsOtherCluster() string { return string(j) }

// settle commits an entry, so that the leader knows what is committed.
func (l *leading) settle(t *testing.T) {
	t.Helper()
	if err := l.raft.Barrier(time.Minute).Error(); err != nil {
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
	l.peers.LearnGossip(m)
	l.members.Put(m)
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
	gone, _ := l.members.Get(id)
	gone.Alive, gone.Gone = false, time.Now()
	l.members.Put(gone)
	eventually.True(t, time.Minute, id+" is dead", func() error { return l.detector.CheckDead(t.Context(), id) })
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
	case rpc.StatsPath:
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
	l.data = data
	l.keys = keys.NewDistributor(l.keyStore, keyHolders{data, l.servers, l.directory}, rejectsKeys{},
		certs.NoTLS, l.log)
	err = errors.Join(data.Enter(storage.Admitted, func(me *storage.Identity) { me.Cluster = "mine" }),
		l.keyStore.Update(func(keys.Keys) (keys.Keys, error) { return keys.First("mine"), nil }))
	if err != nil {
		t.Fatal(err)
	}
}

// rejectsKeys implements keys.Replicas for replicas that never accept any keys.
type rejectsKeys struct{}

func (rejectsKeys) GiveKeys(context.Context, string, keys.Keys) (keys.Keys, error) {
	return keys.Keys{}, errors.New("connection refused")
}
