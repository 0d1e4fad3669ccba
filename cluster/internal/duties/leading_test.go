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

// leading is the leader of an in-memory cluster, with a real registry. The test scripts how the
// other replicas respond to RPCs. It runs in virtual time.
type leading struct {
	*Leader
	raft     *raftleader.Server
	keyStore *keys.Store

	mu     sync.Mutex
	others map[string]*other
}

// other is a scripted peer of the leader.
type other struct {
	*raftleader.Server
	// stats is the response to a stats request. The last index is filled in from Server.
	stats peers.Stats
	reach reachAnswer
	// asked handles the requests that this replica receives as the leader.
	asked func(Request) (string, error)
}

// leads returns the replica "me" as the leader of the given other voters, whose names equal their
// IDs. It must be called inside a synctest bubble.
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
		Paused:     func(time.Time) bool { return false },
		Fail:       func(err error) { t.Errorf("closed: %v", err) },
		Data:       &storage.DataPath{ID: "me", Name: "me"},
		Disk:       new(storage.DiskWatch),
		Keys:       new(keys.Store),
		Raft:       node,
		Transport:  transport,
		Servers:    configuration,
		Leadership: leadership,
		Registry:   registry,
		Applied:    new(await.Progress),
		Seen:       NewSeen(),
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

// adds makes gossip report another live replica.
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

// member returns the gossip metadata of a new replica that runs this version.
func (*leading) member(id, name string) gossip.Member {
	return gossip.Member{
		Meta:   gossip.Meta{ID: id, Name: name, Format: KnownFormat, Incarnation: 1, Start: 1, Nonce: 1},
		Node:   id,
		Gossip: id + ":4163",
		Alive:  true,
	}
}

// newcomer adds a replica that has no cluster.
func (l *leading) newcomer(t *testing.T, id string) *other {
	return l.adds(id, id, raftleader.Newcomer(t, raft.ServerID(id), l.raft))
}

// kills stops another replica, and waits until it counts as dead.
func (l *leading) kills(t *testing.T, id string) {
	t.Helper()
	l.cuts(id)
	gone, _ := l.members.Get(id)
	gone.Alive, gone.Gone = false, time.Now()
	l.members.Put(gone)
	eventually.True(t, time.Minute, id+" is dead", func() error { return l.detector.CheckDead(t.Context(), id) })
}

// cuts disconnects another replica, which then looks paused or partitioned.
func (l *leading) cuts(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.others[id].Server; s != nil {
		s.Disconnect(l.raft)
	}
	delete(l.others, id)
}

// RoundTrip serves the leader's RPCs to the other replicas.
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

// deaf implements peers.Pinger for replicas that never respond to a gossip ping.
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

// during runs a duty for as long as f runs.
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

// hasKeys gives the cluster an ID and keys.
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
