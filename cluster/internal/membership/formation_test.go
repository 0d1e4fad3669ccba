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
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// nsqlookupds implements Predecessors.
type nsqlookupds struct {
	running  int
	all      bool
	replicas int
}

func (n nsqlookupds) Nsqlookupds(context.Context) (int, bool) { return n.running, n.all }
func (nsqlookupds) Silent() []string                          { return nil }
func (n nsqlookupds) Replicas() int                           { return n.replicas }

// The second replica of a migration reaches the first one's HTTP port, but a firewall blocks gossip.
func TestMigrationWithBlockedGossip(t *testing.T) {
	r := newReplica(t, nil)
	r.expect = 3
	r.Gossip.Update()
	r.Predecessors = nsqlookupds{running: 1, replicas: 1}
	if why := r.tryForming(t.Context()); !strings.Contains(why, "ports 4162 and 4163") {
		t.Errorf("waiting for %q, want the ports to be named", why)
	}
}

// However many nsqlookupds still run, a cluster at a join address means that this replica is not the first.
func TestMigrationBesideACluster(t *testing.T) {
	r := newReplica(t, nil)
	r.expect = 3
	r.Predecessors = nsqlookupds{running: 2, all: true}
	r.reaches("theirs")
	if why := r.tryForming(t.Context()); !strings.Contains(why, "cluster theirs… exists") || r.Raft.LastIndex() > 0 {
		t.Errorf("waiting for %q with %d entries", why, r.Raft.LastIndex())
	}
}

// A replica that expects no others forms a cluster immediately. So does the first replica that
// replaces an nsqlookupd.
func TestFormAlone(t *testing.T) {
	for expect, others := range map[int]nsqlookupds{1: {}, 3: {running: 2, all: true}} {
		r := newReplica(t, nil)
		r.expect = expect
		r.Predecessors = others
		if err := r.Form(t.Context()); err != nil {
			t.Fatal(err)
		}
		if is := r.Data.Identity(); is.Phase != storage.Member || is.Cluster == "" ||
			r.Data.Cluster() != is.Cluster || !r.Servers.SoleServer() {
			t.Errorf("%+v, servers %v", is, r.Servers.All())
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
	r.Gossip.Update()
	r.sees(gossip.Meta{ID: "z", Name: "z", Expect: 2})
	const stats = "z" + rpc.StatsPath
	for _, c := range []struct {
		response any
		want     string
	}{{nil, "z has not yet confirmed that it is new"},
		{peers.Stats{HasState: true}, "z has been part of a cluster before"},
		{peers.Stats{}, ""}} {
		if c.response != nil {
			r.responses[stats] = c.response
		}
		if why := r.tryForming(t.Context()); !strings.Contains(why, c.want) || (why == "") != (c.want == "") {
			t.Errorf("waiting for %q, want %q", why, c.want)
		}
	}
	if voters := r.Servers.Voters(); len(voters) != 2 || !voters["z"] || !voters[r.Data.ID] {
		t.Errorf("voters %v", voters)
	}
}

// A replica without a cluster reports what it is waiting for, including the reason why a leader
// rejects it.
func TestFormWaits(t *testing.T) {
	r := newReplica(t, nil)
	r.sees(gossip.Meta{ID: "m", Name: "m", Cluster: "theirs"})
	r.reaches("theirs")
	r.responses["m"+rpc.AdmissionPath] = rpc.AdmissionResponse{Leader: "m", Name: "m", Rejected: "its name is taken"}
	for left, want := range map[bool]string{
		true:  "it has left its cluster",
		false: "rejects this replica: its name is taken",
	} {
		r.Left.Store(left)
		ctx, end := context.WithCancel(t.Context())
		formed := make(chan error)
		go func() { formed <- r.Form(ctx) }()
		eventually.True(t, eventually.Soon, "it says why it waits", func() error {
			if why := r.WaitingFor(); !strings.Contains(why, want) || r.Rejected() == left {
				return errors.New(why)
			}
			return nil
		})
		end()
		if err := <-formed; err != nil || r.WaitingFor() != "" || r.Rejected() {
			t.Errorf("error %v; still waiting for %q", err, r.WaitingFor())
		}
	}
}

// After a crash between saving a new cluster ID and writing the first entry, the replica reuses
// that ID.
func TestBootstrapAfterACrash(t *testing.T) {
	r := newReplica(t, nil)
	if err := r.Data.Enter(storage.Forming, func(me *storage.Identity) { me.Cluster = "begun" }); err != nil {
		t.Fatal(err)
	}
	me := []raft.Server{{ID: raft.ServerID(r.Data.ID), Address: "me"}}
	if err := r.Bootstrap(me); err != nil || r.Data.Cluster() != "begun" {
		t.Errorf("cluster %q, error %v", r.Data.Cluster(), err)
	}
	if err := r.Bootstrap(me); err == nil || !strings.Contains(err.Error(), "already part of cluster begun") {
		t.Errorf("the second time: %v", err)
	}
	// The replica is not a member until Form has also written its identity.
	if r.waiting.Store(&waitReason{reason: "a full disk"}); r.WaitingFor() != "a full disk" {
		t.Errorf("waiting for %q", r.WaitingFor())
	}
	if err := r.Form(t.Context()); err != nil || r.Data.Identity().Phase != storage.Member {
		t.Errorf("%+v, error %v", r.Data.Identity(), err)
	}
}

// A replica that has joined a cluster neither bootstraps nor joins another one.
func TestOneClusterOnly(t *testing.T) {
	r := newReplica(t, nil)
	r.Left.Store(true)
	if err := r.Invited("a"); err == nil || r.Data.Cluster() != "" {
		t.Errorf("a replica that has left joined cluster %q: %v", r.Data.Cluster(), err)
	}
	r.Left.Store(false)
	for _, c := range []struct {
		by string
		ok bool
	}{{"a", true}, {"b", false}, {"a", true}} {
		if err := r.Invited(c.by); (err == nil) != c.ok || r.Data.Cluster() != "a" ||
			r.Data.Identity().Phase != storage.Admitted {
			t.Errorf("invited by %s: error %v, %+v", c.by, err, r.Data.Identity())
		}
	}
	if err := r.Bootstrap([]raft.Server{{ID: "me", Address: "me"}}); err == nil || r.Raft.LastIndex() > 0 {
		t.Errorf("bootstrapped although the replica belongs to another cluster: %v", err)
	}
}

// A replica that joins a cluster advertises that in gossip, saves its peer table, and closes its
// unauthenticated connections.
func TestBecomeMember(t *testing.T) {
	r, other := newReplica(t, nil), newReplica(t, nil)
	r.Peers.AddAddress("z", "10.0.0.9:4162")
	r.clusterPort.Serve(port.Handlers{Call: func(c net.Conn, _ port.Peer) { _, _ = io.Copy(io.Discard, c) }})
	r.gets(t, keys.Keys{Cluster: "c", Required: true})
	c, err := other.clusterPort.DialAddress(t.Context(), port.KindCall, r.Data.ID, r.Port.Addr().String())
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
		stored, err := peers.LoadTable(r.Data, "c", peers.TableConfig{})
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
			m := &Membership{Config: Config{
				Data:    &storage.DataPath{ID: "me"},
				Members: gossip.NewMembers(),
				Meta:    func() gossip.Meta { return c.me },
				Seeds:   new(fakes),
			}}
			if c.other {
				m.Members.Put(gossip.Member{Meta: gossip.Meta{ID: "z"}, Alive: true})
			}
			if m.isFirst(t.Context()) {
				t.Error("without a way to find any")
			}
			m.Predecessors = nsqlookupds{running: c.found, all: c.found == c.me.Expect-1}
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
