// Package raftleader starts servers of Raft for tests, which need neither disk nor network.
package raftleader

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

const (
	// leads is the timeout of a server that is to lead.
	leads = 100 * time.Millisecond
	// follows is that of a server that never campaigns.
	follows = time.Hour
)

// Server is a server of Raft. Its address is its id.
type Server struct {
	*raft.Raft
	network *raft.InmemTransport
}

// Start returns the leader of a cluster that has no other server. It runs until the end of the test.
func Start(t testing.TB, id raft.ServerID) *raft.Raft {
	t.Helper()
	return Cluster(t, &raft.MockFSM{}, id)[0].Raft
}

// Follower returns a server that knows the voters of its cluster, none for a new one. It reaches no
// other server, and never campaigns.
func Follower(t testing.TB, id raft.ServerID, voters ...raft.ServerID) *raft.Raft {
	t.Helper()
	return start(t, id, &raft.MockFSM{}, follows, voters).Raft
}

// Cluster returns the voters of a cluster, which run until the end of the test. The first one
// leads, and has the state machine. No other one campaigns by itself.
func Cluster(t testing.TB, machine raft.FSM, ids ...raft.ServerID) []*Server {
	t.Helper()
	all := []*Server{start(t, ids[0], machine, leads, ids)}
	for _, id := range ids[1:] {
		all = append(all, start(t, id, &raft.MockFSM{}, follows, ids))
	}
	for i, s := range all {
		s.Connect(all[:i]...)
	}
	eventually.True(t, eventually.Soon, "the first server leads", func() error {
		if s := all[0].State(); s != raft.Leader {
			return errors.New(s.String())
		}
		return nil
	})
	return all
}

// Newcomer returns a server that is part of no cluster yet. It is connected with the given ones.
func Newcomer(t testing.TB, id raft.ServerID, others ...*Server) *Server {
	t.Helper()
	s := start(t, id, &raft.MockFSM{}, follows, nil)
	s.Connect(others...)
	return s
}

// Connect connects a server with others.
func (s *Server) Connect(others ...*Server) {
	for _, o := range others {
		s.network.Connect(o.network.LocalAddr(), o.network)
		o.network.Connect(s.network.LocalAddr(), s.network)
	}
}

// Disconnect ends the connections of a server with others.
func (s *Server) Disconnect(others ...*Server) {
	for _, o := range others {
		s.network.Disconnect(o.network.LocalAddr())
		o.network.Disconnect(s.network.LocalAddr())
	}
}

// start returns a server that campaigns when it has not heard of a leader for the timeout.
func start(t testing.TB, id raft.ServerID, machine raft.FSM, timeout time.Duration, voters []raft.ServerID) *Server {
	t.Helper()
	_, network := raft.NewInmemTransport(raft.ServerAddress(id))
	c := raft.DefaultConfig()
	c.LocalID, c.NoLegacyTelemetry, c.Logger = id, true, hclog.NewNullLogger()
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = timeout, timeout, timeout
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	var cluster raft.Configuration
	for _, v := range voters {
		cluster.Servers = append(cluster.Servers, raft.Server{ID: v, Address: raft.ServerAddress(v)})
	}
	if len(voters) > 0 {
		if err := raft.BootstrapCluster(c, store, store, snapshots, network, cluster); err != nil {
			t.Fatal(err)
		}
	}
	r, err := raft.NewRaft(c, machine, store, store, snapshots, network)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Shutdown().Error(); err != nil {
			t.Error(err)
		}
	})
	return &Server{r, network}
}
