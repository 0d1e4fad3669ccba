package membership

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// nsqlookupds implements Predecessors.
type nsqlookupds struct {
	running  int
	all      bool
	replicas int
}

func (n nsqlookupds) Nsqlookupds(context.Context) (int, bool) { return n.running, n.all }
func (n nsqlookupds) Replicas() int                           { return n.replicas }

// The second replica of a migration reaches the first one's HTTP port, but a firewall blocks gossip.
func TestMigrationWithBlockedGossip(t *testing.T) {
	r := newReplica(t, nil)
	r.expect = 3
	r.gossip.Update()
	r.predecessors = nsqlookupds{running: 1, replicas: 1}
	if why := r.tryForming(t.Context()); !strings.Contains(why, "ports 4162 and 4163") {
		t.Errorf("waiting for %q, want the ports to be named", why)
	}
}

// A replica that expects no others forms a cluster immediately. So does the first replica that
// replaces an nsqlookupd.
func TestFormAlone(t *testing.T) {
	for expect, others := range map[int]nsqlookupds{1: {}, 3: {running: 2, all: true}} {
		r := newReplica(t, nil)
		r.expect = expect
		r.predecessors = others
		if err := r.Form(t.Context()); err != nil {
			t.Fatal(err)
		}
		if is := r.data.Identity(); is.Phase != storage.Member || is.Cluster == "" ||
			r.data.Cluster() != is.Cluster || !r.servers.SoleServer() {
			t.Errorf("%+v, servers %v", is, r.servers.All())
		}
		if r.WaitingFor() != "" {
			t.Errorf("waits for %q", r.WaitingFor())
		}
	}
}

// Founders form a cluster once all of them have confirmed that they are new.
func TestFormTogether(t *testing.T) {
	r := newReplica(t, nil)
	r.expect = 2
	r.gossip.Update()
	r.sees(gossip.Meta{ID: "z", Name: "z", Expect: 2})
	const stats = "z" + rpc.StatsPath
	for _, c := range []struct {
		answer any
		want   string
	}{{nil, "z has not yet confirmed that it is new"},
		{peers.Stats{HasState: true}, "z has been part of a cluster before"},
		{peers.Stats{}, ""}} {
		if c.answer != nil {
			r.answers[stats] = c.answer
		}
		if why := r.tryForming(t.Context()); !strings.Contains(why, c.want) || (why == "") != (c.want == "") {
			t.Errorf("waiting for %q, want %q", why, c.want)
		}
	}
	if voters := r.servers.Voters(); len(voters) != 2 || !voters["z"] || !voters[r.data.ID] {
		t.Errorf("voters %v", voters)
	}
}

// A replica without a cluster reports what it is waiting for, including the reason why a leader
// rejects it.
func TestFormWaits(t *testing.T) {
	r := newReplica(t, nil)
	r.sees(gossip.Meta{ID: "m", Name: "m", Cluster: "theirs"})
	r.reaches("theirs")
	r.answers["m"+rpc.AdmissionPath] = rpc.AdmissionAnswer{Leader: "m", Name: "m", Refused: "its name is taken"}
	for left, want := range map[bool]string{
		true:  "it has left its cluster",
		false: "rejects this replica: its name is taken",
	} {
		r.left.Store(left)
		ctx, end := context.WithCancel(t.Context())
		formed := make(chan error)
		go func() { formed <- r.Form(ctx) }()
		eventually.True(t, eventually.Soon, "it says why it waits", func() error {
			if why := r.WaitingFor(); !strings.Contains(why, want) || r.Refused() == left {
				return errors.New(why)
			}
			return nil
		})
		end()
		if err := <-formed; err != nil || r.WaitingFor() != "" || r.Refused() {
			t.Errorf("error %v; still waiting for %q", err, r.WaitingFor())
		}
	}
}

// After a crash between saving a new cluster ID and writing the first entry, the replica reuses
// that ID.
func TestBootstrapAfterACrash(t *testing.T) {
	r := newReplica(t, nil)
	if err := r.data.Enter(storage.Forming, func(me *storage.Identity) { me.Cluster = "begun" }); err != nil {
		t.Fatal(err)
	}
	me := []raft.Server{{ID: raft.ServerID(r.data.ID), Address: "me"}}
	if err := r.Bootstrap(me); err != nil || r.data.Cluster() != "begun" {
		t.Errorf("cluster %q, error %v", r.data.Cluster(), err)
	}
	if err := r.Bootstrap(me); err == nil || !strings.Contains(err.Error(), "already part of cluster begun") {
		t.Errorf("the second time: %v", err)
	}
}

// A replica that has joined a cluster neither bootstraps nor joins another one.
func TestOneClusterOnly(t *testing.T) {
	r := newReplica(t, nil)
	r.left.Store(true)
	if err := r.Invited("a"); err == nil || r.data.Cluster() != "" {
		t.Errorf("a replica that has left joined cluster %q: %v", r.data.Cluster(), err)
	}
	r.left.Store(false)
	for _, c := range []struct {
		by string
		ok bool
	}{{"a", true}, {"b", false}, {"a", true}} {
		if err := r.Invited(c.by); (err == nil) != c.ok || r.data.Cluster() != "a" ||
			r.data.Identity().Phase != storage.Admitted {
			t.Errorf("invited by %s: error %v, %+v", c.by, err, r.data.Identity())
		}
	}
	if err := r.Bootstrap([]raft.Server{{ID: "me", Address: "me"}}); err == nil || r.raft.LastIndex() > 0 {
		t.Errorf("bootstrapped although the replica belongs to another cluster: %v", err)
	}
}

// A replica that joins a cluster advertises that in gossip, saves its peer table, and closes its
// unauthenticated connections.
func TestBecomeMember(t *testing.T) {
	r, other := newReplica(t, nil), newReplica(t, nil)
	r.peers.AddAddress("z", "10.0.0.9:4162")
	r.clusterPort.Serve(port.Handlers{Call: func(c net.Conn, _ port.Peer) { _, _ = io.Copy(io.Discard, c) }})
	r.gets(t, keys.Keys{Cluster: "c", Required: true})
	c, err := other.clusterPort.DialAddress(t.Context(), port.KindCall, r.data.ID, r.port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if err := r.BecomeMember("c", storage.Admitted); err != nil {
		t.Fatal(err)
	}
	_ = c.SetReadDeadline(time.Now().Add(eventually.Soon))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection is open: %v", err)
	}
	r.awaitOwn(t, "it is part of the cluster", func(m gossip.Meta) bool { return m.Cluster == "c" })
	eventually.True(t, eventually.Soon, "the book is stored", func() error {
		stored, err := peers.LoadTable(r.data, "c", peers.TableConfig{})
		if err == nil && len(stored.Addresses("z")) == 0 {
			err = errors.New("it is empty")
		}
		return err
	})
}

// A replica is the first of a migration if it sees no other replica, and nsqlookupd runs on the
// machine of every other expected replica.
func TestIsFirst(t *testing.T) {
	alone := gossip.Meta{ID: "me", Expect: 3}
	reader, left, lone := alone, alone, alone
	reader.Reader, left.Left, lone.Expect = true, true, 1
	for name, c := range map[string]struct {
		me    gossip.Meta
		found int
		other bool // other adds a live replica to gossip.
		want  bool
	}{
		"on each machine":              {me: alone, found: 2, want: true},
		"one is a replica already":     {me: alone, found: 1},
		"another replica is there":     {me: alone, found: 2, other: true},
		"a reader":                     {me: reader, found: 2},
		"it has left":                  {me: left, found: 2},
		"it expects no other":          {me: lone},
		"two, each with a predecessor": {me: gossip.Meta{ID: "me", Expect: 2}, found: 1, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := &Membership{
				data:    &storage.DataPath{ID: "me"},
				members: gossip.NewMembers(),
				meta:    func() gossip.Meta { return c.me },
				seeds:   new(fakes),
			}
			if c.other {
				m.members.Put(gossip.Member{Meta: gossip.Meta{ID: "z"}, Alive: true})
			}
			if m.isFirst(t.Context()) {
				t.Error("without a way to find any")
			}
			m.predecessors = nsqlookupds{running: c.found, all: c.found == c.me.Expect-1}
			if got := m.isFirst(t.Context()); got != c.want {
				t.Errorf("first: %v", got)
			}
			const missing = "waiting for 2 more"
			migrating := c.found > 0 && !c.me.Reader && !c.me.Left
			if why := m.explainMigration(t.Context(), missing); (why != missing) != migrating {
				t.Errorf("unexpected explanation: %s", why)
			}
		})
	}
}
