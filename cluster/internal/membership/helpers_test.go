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
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/ports"
	"github.com/raftlookupd/raftlookupd/testkit/raftleader"
)

// replica is a Membership with a real data path, cluster port and gossip. Its Raft never campaigns,
// and fakes stand in for the other replicas.
type replica struct {
	*Membership
	*fakes
	clusterPort *port.Port
	// expect is the value of -bootstrap-expect.
	expect int
	// learns, if set, is called when gossip reports a replica.
	learns atomic.Pointer[func(gossip.Member)]
}

// own is a placeholder for the replica's own ID in the voters passed to newReplica.
const own = "own"

// newReplica returns a member of the cluster "mine" with the given voters, or a replica without a
// cluster if there are none.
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
	log, f := slog.New(slog.DiscardHandler), &fakes{responses: make(map[string]any)}
	r := &replica{fakes: f}
	table, err := peers.LoadTable(data, data.Cluster(), peers.TableConfig{})
	if err != nil {
		t.Fatal(err)
	}
	listener, gossipAt := ports.Pair()
	left, store := new(atomic.Bool), new(keys.Store)
	meta := func() gossip.Meta {
		return gossip.Meta{
			ID:          data.ID,
			Name:        data.Name,
			Cluster:     data.Cluster(),
			Expect:      r.expect,
			Left:        left.Load(),
			Host:        "127.0.0.1",
			ClusterHost: "127.0.0.1",
			ClusterPort: listener.Addr().(*net.TCPAddr).Port,
			TLS:         settings.Use(),
		}
	}
	g, members := startGossip(t, gossipAt, gossip.Callbacks{Describe: meta, Learn: r.learn, Keys: store})
	r.clusterPort = port.New(port.Config{
		Host:     host.Host{Network: withoutDefaultPorts{}},
		Listener: listener,
		Local:    local{meta, g.Address, store},
		Peers:    table,
		Keys:     store,
		TLS:      settings,
		Log:      log,
	})
	background := new(await.Group)
	t.Cleanup(func() { r.clusterPort.Close(); r.clusterPort.Wait(); background.Wait() })
	node := raftleader.Follower(t, raft.ServerID(data.ID), voters...)
	calls := client{rpc.NewClientWithTransport(f, table), rpc.NewClient(r.clusterPort, table)}
	r.Membership = New(Config{
		Host:       host.Host{Network: withoutDefaultPorts{}},
		Meta:       meta,
		Left:       left,
		Data:       data,
		Space:      storage.NewSpace(),
		Keys:       store,
		TLS:        settings,
		Peers:      table,
		Port:       r.clusterPort,
		Client:     calls,
		Raft:       node,
		Servers:    servers.NewConfiguration(data.ID, node, calls),
		Leadership: servers.NewLeadership(data.ID, f),
		Registry:   fsm.New(),
		Journal:    journal.New(data.ID, 1),
		Members:    members,
		Gossip:     g,
		Seeds:      f,
		Background: background,
		Log:        log,
	})
	return r
}

var defaultPorts = []string{"4160", "4161", "4162", "4163"}

// withoutDefaultPorts is the real network, except that connections to the default ports are refused.
// A replica guesses those ports, and a cluster that has nothing to do with the test may be using them.
type withoutDefaultPorts struct{ host.Host }

func (n withoutDefaultPorts) Hostname() (string, error) { return n.Host.Hostname(), nil }

func (n withoutDefaultPorts) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	// Dialing UDP only looks up a route.
	if _, p, _ := net.SplitHostPort(address); network != "udp" && slices.Contains(defaultPorts, p) {
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}
	return n.Host.DialContext(ctx, network, address)
}

// scriptedPort is a cluster port whose probes all have the same result.
type scriptedPort struct {
	Port
	hello      peers.Hello
	err        error
	keysDiffer bool
}

func (p scriptedPort) Probe(context.Context, string, string) (peers.Hello, error) {
	return p.hello, p.err
}

func (p scriptedPort) KeysDiffer() bool { return p.keysDiffer }

// client fetches keys over the real cluster port, and sends all other RPCs to the fakes.
type client struct {
	*rpc.Client
	overPort *rpc.Client
}

func (c client) AskKeys(ctx context.Context, address string) (rpc.FetchedKeys, peers.Hello, error) {
	return c.overPort.AskKeys(ctx, address)
}

func (r *replica) learn(m gossip.Member) {
	if learns := r.learns.Load(); learns != nil {
		(*learns)(m)
	}
}

// startGossip runs gossip until the test ends.
func startGossip(t *testing.T, at string, c gossip.Callbacks) (*gossip.Gossip, *gossip.Members) {
	t.Helper()
	return startGossipOn(t, host.Host{}, at, c)
}

func startGossipOn(t *testing.T, h host.Host, at string, c gossip.Callbacks) (*gossip.Gossip, *gossip.Members) {
	t.Helper()
	members, cfg := gossip.NewMembers(), gossip.Config{Host: h, Bind: at, Advertise: "127.0.0.1"}
	g, err := gossip.Start(cfg, c, members, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g, members
}

// sees makes gossip report another live replica.
func (r *replica) sees(m gossip.Meta) {
	r.Members.Put(gossip.Member{Meta: m, Node: m.ID, Gossip: m.ID + ":4163", Alive: true})
}

// local implements port.Local.
type local struct {
	meta   func() gossip.Meta
	gossip string
	keys   *keys.Store
}

func (l local) Self() port.Peer { return port.Peer{ID: l.meta().ID, Cluster: l.meta().Cluster} }

func (l local) Hello() peers.Hello {
	return peers.Hello{Replica: peers.Announced(l.meta(), l.gossip), GossipKey: l.keys.Gossip().Primary()}
}

func (local) DataRejected(string) {}

// fakes stands in for the leader, the other replicas, and Raft's view of who leads.
type fakes struct {
	// leader is the ID of the leader that Raft reports.
	leader string
	// responses maps a replica ID followed by an RPC path to the response. All other RPCs fail.
	responses map[string]any

	// contacts is the survey of the join addresses.
	contacts []gossip.Contact

	mu       sync.Mutex
	did      []string     // did logs the calls of Leader and the RPCs.
	check    error        // check is the result of CheckLeave.
	transfer error        // transfer is the result of TransferAway.
	removal  func() error // removal implements RemoveSelf, which succeeds if it is nil.
}

func (f *fakes) note(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.did = append(f.did, what)
}

// done returns and clears the log of calls.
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
			State:   gossip.Responded,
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

// RoundTrip serves this replica's RPCs to the other replicas.
func (f *fakes) RoundTrip(req *http.Request) (*http.Response, error) {
	call := req.URL.Host + req.URL.Path
	f.note(call)
	response, known := f.responses[call]
	if !known {
		return nil, errors.New("no answer")
	}
	body, err := json.Marshal(response)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(body))}, err
}

// awaitOwn waits until this replica's own gossip metadata satisfies wanted.
func (r *replica) awaitOwn(t *testing.T, what string, wanted func(gossip.Meta) bool) {
	t.Helper()
	eventually.True(t, eventually.Soon, "gossip tells that "+what, func() error {
		if m, _ := r.Members.Get(r.Data.ID); !wanted(m.Meta) {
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
	if o, err := r.Registry.Apply(1, h.AppendEntry(nil, 2, changes)); err != nil || o.Err != nil {
		t.Fatal(err, o)
	}
}

// gets gives the replica the keys of a cluster.
func (r *replica) gets(t *testing.T, k keys.Keys) {
	t.Helper()
	if err := r.Keys.Update(func(keys.Keys) (keys.Keys, error) { return k, nil }); err != nil {
		t.Fatal(err)
	}
}

// encryptedKeys returns the keys of a cluster that encrypts its gossip.
func encryptedKeys(cluster string) keys.Keys {
	k := keys.First(cluster)
	k.Gossip = k.Gossip.With(keys.New())
	return k
}

// cannotWrite makes every write of a file in the data path fail.
func (r *replica) cannotWrite(t *testing.T, file string) {
	t.Helper()
	if err := os.Mkdir(r.Data.Path(file)+".tmp", 0o755); err != nil {
		t.Fatal(err)
	}
}

// serve makes the replica hand out its keys on its cluster port.
func (r *replica) serve(t *testing.T) {
	t.Helper()
	leader := func() string { return r.leader }
	s := rpc.NewServer(rpc.ServeKeys(r.clusterPort, r.Keys, leader, r.MayJoin), r.Peers, r.Log)
	t.Cleanup(s.Close)
	r.clusterPort.Serve(port.Handlers{Call: s.ServeConn, Invited: r.Invited})
}

// restarts reports whether the replica has requested a restart.
func (r *replica) restarts() bool {
	select {
	case <-r.Restart():
		return true
	default:
		return false
	}
}
