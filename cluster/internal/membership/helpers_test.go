package membership

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/view"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/ports"
	"github.com/raftlookupd/raftlookupd/internal/testkit/raftleader"
)

// replica is a Membership and what it works with. Its data path, ports and gossip are real. Its
// Raft never campaigns, and fakes play the other replicas.
type replica struct {
	*Membership
	*fakes
	expect int                                 // -bootstrap-expect
	learns atomic.Pointer[func(gossip.Member)] // is called when this replica hears of another one; nil for nothing
}

// own stands for the replica itself in the voters of newReplica.
const own = "own"

// newReplica returns a replica of the cluster "mine" with the given voters, or a new one if there are none.
func newReplica(t *testing.T, settings *certs.Peers, voters ...raft.ServerID) *replica {
	t.Helper()
	data, err := storage.OpenDataPath(t.TempDir(), "me", false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(data.Close)
	if len(voters) > 0 {
		if err := data.Enter(storage.Admitted, func(me *storage.Identity) { me.Cluster = "mine" }); err != nil {
			t.Fatal(err)
		}
	}
	for i, id := range voters {
		if id == own {
			voters[i] = raft.ServerID(data.ID)
		}
	}
	log, f := slog.New(slog.DiscardHandler), &fakes{answers: make(map[string]any)}
	r := &replica{
		fakes: f,
		Membership: &Membership{
			Left:     new(atomic.Bool),
			Restarts: make(chan struct{}),
			Journal:  journal.New(data.ID, 1),
			Leader:   f,
			Seeds:    f,
		},
	}
	r.Waiting.Store(new(WaitReason))
	listener, gossipAt := ports.Pair()
	port := wire.NewPort(listener, local{r}, log)
	port.TLS, port.Keys.Changed = settings, func() { r.View.Gossip.Rekey() }
	close(port.Begun)
	t.Cleanup(func() { port.HangUp(); port.Wait() })
	r.View = &view.View{
		Log:        log,
		Data:       data,
		Raft:       raftleader.Follower(t, raft.ServerID(data.ID), voters...),
		Registry:   fsm.New(),
		Port:       port,
		Caller:     wire.NewClient(port),
		Stores:     &storage.Stores{Space: storage.NewSpace()},
		Leadership: servers.NewLeadership(data.ID, f),
	}
	r.View.Caller.HTTP.Transport = f
	r.View.Configuration = servers.NewConfiguration(data.ID, r.View.Raft, r.View.Caller)
	r.Meta = func() gossip.Meta {
		return gossip.Meta{
			ID:          data.ID,
			Name:        data.Name,
			Cluster:     data.Cluster(),
			Expect:      r.expect,
			Left:        r.Left.Load(),
			Host:        "127.0.0.1",
			ClusterHost: "127.0.0.1",
			ClusterPort: listener.Addr().(*net.TCPAddr).Port,
			TLS:         settings.Use(),
		}
	}
	r.View.Gossip, r.View.Members = startGossip(t, gossipAt,
		gossip.Callbacks{Describe: r.Meta, Learn: r.learn, Keys: port.Keys})
	return r
}

func (r *replica) learn(m gossip.Member) {
	if learns := r.learns.Load(); learns != nil {
		(*learns)(m)
	}
}

// startGossip starts the gossip of a replica until the end of the test.
func startGossip(t *testing.T, at string, c gossip.Callbacks) (*gossip.Gossip, *gossip.Members) {
	t.Helper()
	members := gossip.NewMembers()
	g, err := gossip.Start(gossip.Config{Bind: at, Advertise: "127.0.0.1"}, c, members, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g, members
}

// sees makes gossip report another replica, which is alive.
func (r *replica) sees(m gossip.Meta) {
	r.View.Members.Put(gossip.Member{Meta: m, Node: m.ID, Gossip: m.ID + ":4163", Alive: true})
}

// local implements wire.Local.
type local struct{ *replica }

func (l local) Self() wire.Peer { return wire.Peer{ID: l.View.Data.ID, Cluster: l.View.Data.Cluster()} }

func (local) IsServer(string) bool { return true }

func (l local) Invited(cluster string) error { return l.Membership.Invited(cluster) }

func (l local) Hello() peers.Hello {
	return peers.Hello{
		Replica:   peers.Announced(l.Meta(), l.View.Gossip.Address),
		GossipKey: l.View.Port.Keys.Gossip().Used(),
	}
}

func (local) DataRefused(string) {}

// fakes plays the leader and the other replicas, and Raft as far as it tells who leads.
type fakes struct {
	leader  string         // id of the leader that Raft knows
	answers map[string]any // to calls of this replica, by id and path; the others fail

	contacts []gossip.Contact // what is at the join addresses

	mu       sync.Mutex
	did      []string     // the calls of Leader, and to other replicas
	check    error        // the result of CheckLeave
	transfer error        // the result of TransferAway
	removal  func() error // plays RemoveSelf; nil for success
}

func (f *fakes) note(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.did = append(f.did, what)
}

// done returns what was called since the last time.
func (f *fakes) done() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	did := strings.Join(f.did, ", ")
	f.did = nil
	return did
}

func (f *fakes) Survey() gossip.Survey { return gossip.Survey{Contacts: f.contacts, Current: true} }

// reaches adds a join address for each of the clusters.
func (f *fakes) reaches(clusters ...string) {
	for _, cluster := range clusters {
		f.contacts = append(f.contacts, gossip.Contact{
			Address: cluster + ":4163",
			State:   gossip.Answered,
			Cluster: cluster,
		})
	}
}

func (*fakes) CurrentTerm() uint64 { return 1 }

func (f *fakes) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	return "", raft.ServerID(f.leader)
}

func (f *fakes) CheckLeave(_ context.Context, force bool) error {
	f.note(fmt.Sprintf("check %v", force))
	return f.check
}

func (f *fakes) TransferAway(context.Context) error {
	f.note("transfer")
	return f.transfer
}

func (f *fakes) RemoveSelf(_ context.Context, force bool) error {
	f.note(fmt.Sprintf("remove %v", force))
	if f.removal == nil {
		return nil
	}
	return f.removal()
}

// RoundTrip answers the calls of this replica to others.
func (f *fakes) RoundTrip(req *http.Request) (*http.Response, error) {
	call := req.URL.Host + req.URL.Path
	f.note(call)
	answer, known := f.answers[call]
	if !known {
		return nil, errors.New("no answer")
	}
	body, err := json.Marshal(answer)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(body))}, err
}

// awaitOwn waits until gossip tells of this replica what is wanted.
func (r *replica) awaitOwn(t *testing.T, what string, wanted func(gossip.Meta) bool) {
	t.Helper()
	eventually.True(t, eventually.Soon, "gossip tells that "+what, func() error {
		if m, _ := r.View.Members.Get(r.View.Data.ID); !wanted(m.Meta) {
			return fmt.Errorf("%+v", m)
		}
		return nil
	})
}

// hasTopic puts a topic into the registry.
func (r *replica) hasTopic(t *testing.T) {
	t.Helper()
	h := fsm.Header{Replica: "id", Incarnation: 1, First: 1}
	changes := fsm.AppendChange(fsm.AppendChange(nil, new(fsm.OpenReplica("r1"))), new(fsm.CreateTopic("topic")))
	if o, err := r.View.Registry.Apply(1, h.AppendEntry(nil, 2, changes)); err != nil || o.Err != nil {
		t.Fatal(err, o)
	}
}

// gets gives the replica the keys of a cluster.
func (r *replica) gets(t *testing.T, k keys.Keys) {
	t.Helper()
	if err := r.View.Port.Keys.Update(func(keys.Keys) (keys.Keys, error) { return k, nil }); err != nil {
		t.Fatal(err)
	}
}

// serve makes the replica answer at its cluster port, and give its keys.
func (r *replica) serve(t *testing.T) {
	t.Helper()
	s := wire.NewServer(r.View.Port, wire.ServeKeys(r.View.Port, func() string {
		return r.leader
	}, r.MayJoin), r.View.Log)
	go func() { _ = s.HTTP.Serve(s) }()
	t.Cleanup(func() { _ = s.HTTP.Close() })
	r.View.Port.Serve()
}

// restarts reports whether the replica is to be closed and opened again.
func (r *replica) restarts() bool {
	select {
	case <-r.Restart():
		return true
	default:
		return false
	}
}
