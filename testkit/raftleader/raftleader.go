// Package raftleader starts in-memory Raft servers for tests. They need neither a disk nor a
// network, and run until the test ends.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package raftleader

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

const (
	// leaderTimeout is the election timeout of a server that is meant to become the leader.
	leaderTimeout = 100 * time.Millisecond
	// followerTimeout is so long that a server never starts an election.
	followerTimeout = time.Hour
)

// Server is a Raft server whose address is its ID.
type Server struct {
	*raft.Raft
	network *raft.InmemTransport
}

// Start returns the leader of a single-server cluster.
func Start(t testing.TB, id raft.ServerID) *raft.Raft {
	t.Helper()
	return Cluster(t, &raft.MockFSM{}, id)[0].Raft
}

// Follower returns a server whose configuration lists the given voters, if any. The server is not
// connected to them, and never starts an election.
func Follower(t testing.TB, id raft.ServerID, voters ...raft.ServerID) *raft.Raft {
	t.Helper()
	return start(t, id, &raft.MockFSM{}, followerTimeout, voters).Raft
}

// Cluster returns the voters of a new cluster. The first is the leader and runs the given state
// machine. The others never start an election by themselves.
func Cluster(t testing.TB, machine raft.FSM, ids ...raft.ServerID) []*Server {
	t.Helper()
	all := []*Server{start(t, ids[0], machine, leaderTimeout, ids)}
	for _, id := range ids[1:] {
		all = append(all, start(t, id, &raft.MockFSM{}, followerTimeout, ids))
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

// Newcomer returns a server that has no cluster yet, connected to the given servers.
func Newcomer(t testing.TB, id raft.ServerID, others ...*Server) *Server {
	t.Helper()
	s := start(t, id, &raft.MockFSM{}, followerTimeout, nil)
	s.Connect(others...)
	return s
}

// Connect lets s and the other servers reach each other.
func (s *Server) Connect(others ...*Server) {
	for _, o := range others {
		s.network.Connect(o.network.LocalAddr(), o.network)
		o.network.Connect(s.network.LocalAddr(), s.network)
	}
}

// Disconnect undoes Connect.
func (s *Server) Disconnect(others ...*Server) {
	for _, o := range others {
		s.network.Disconnect(o.network.LocalAddr())
		o.network.Disconnect(s.network.LocalAddr())
	}
}

// start returns a server with the given election timeout.
func start(t testing.TB, id raft.ServerID, machine raft.FSM, timeout time.Duration, voters []raft.ServerID) *Server {
	t.Helper()
	_, network := raft.NewInmemTransport(raft.ServerAddress(id))
	c := raft.DefaultConfig()
	c.LocalID = id
	c.NoLegacyTelemetry = true
	c.Logger = hclog.NewNullLogger()
	c.HeartbeatTimeout = timeout
	c.ElectionTimeout = timeout
	c.LeaderLeaseTimeout = timeout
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
