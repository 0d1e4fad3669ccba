package leadership

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// leading is a Coordinator in a scripted cluster.
type leading struct {
	*Coordinator
	*leadertest.Cluster
}

// leads returns the replica "me" as the established leader of the given other voters.
func leads(t *testing.T, voters ...string) *leading {
	t.Helper()
	c := leadertest.Start(t, voters...)
	c.Terms.Term().Establish()
	return &leading{Cluster: c, Coordinator: NewCoordinator(Config{
		Settings:  c.Settings,
		ID:        "me",
		Paused:    func(time.Time) bool { return false },
		Fail:      func(err error) { t.Errorf("closed: %v", err) },
		Raft:      c.Raft.Raft,
		Transport: c.Transport,
		Disk:      new(storage.DiskWatch),
		Servers:   c.Servers,
		Terms:     c.Terms,
		Directory: c.Directory,
		Peers:     c.Peers,
		Detector:  c.Detector,
		Dialer:    c.Dialed,
		Client:    c.Client,
		Log:       slog.New(slog.DiscardHandler),
	})}
}

// reports scripts a voter's response to a poll.
func (l *leading) reports(id string, r report) {
	l.Others[id].Respond = func(*http.Request) any { return r }
}

// following is a replica that believes another voter to be the leader. It counts the elections that it
// starts, after which it knows no leader.
type following struct {
	*raft.Raft
	leader    atomic.Value
	elections atomic.Int32
}

func (f *following) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	return "", raft.ServerID(f.leader.Load().(string))
}

// follows makes the replica see the given leader.
func (l *leading) follows(t *testing.T, leader string) *following {
	f := &following{Raft: l.Coordinator.Raft}
	f.leader.Store(leader)
	l.Coordinator.Terms = servers.NewLeadership("me", f)
	go func() {
		for {
			select {
			case request := <-l.Transport.Consumer():
				f.elections.Add(1)
				f.leader.Store("")
				request.Respond(new(raft.TimeoutNowResponse), nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
	return f
}

// dialFunc implements Dialer.
type dialFunc func(id string) (net.Conn, error)

func (f dialFunc) Dial(_ context.Context, _ byte, id string) (net.Conn, error) { return f(id) }

// dials gives the Coordinator a transport that connects with the function, and retries while it leads.
func (l *leading) dials(t *testing.T, dial dialFunc) *raftnet.Transport {
	server := l.Coordinator.Raft
	transport := raftnet.New(raftnet.Config{
		ID:     "me",
		Dialer: dial,
		Peers:  l.Peers,
		Raft:   func() *raft.Raft { return server },
	})
	t.Cleanup(func() { _ = transport.Close() })
	l.Coordinator.Transport = transport
	return transport
}

// failsToReplicate makes the Coordinator's transport keep retrying a request to a voter. The result counts the
// connections that are made while reads are suspended, as they are for a hand-over that bypasses Raft.
func (l *leading) failsToReplicate(t *testing.T, id string) (bypasses *atomic.Int32) {
	bypasses = new(atomic.Int32)
	term := l.Terms.Term()
	transport := l.dials(t, func(string) (net.Conn, error) {
		if _, established := term.Established(); !established {
			bypasses.Add(1)
		}
		return nil, os.ErrDeadlineExceeded
	})
	request := &raft.AppendEntriesRequest{Term: term.Number, PrevLogEntry: 1}
	go transport.AppendEntries(raft.ServerID(id), raft.ServerAddress(id), request, new(raft.AppendEntriesResponse))
	synctest.Wait()
	return bypasses
}

// followersReachEachOther makes the voters y and z report fast links and complete logs.
func (l *leading) followersReachEachOther() {
	for id, other := range map[string]string{"y": "z", "z": "y"} {
		l.reports(id, report{
			Reached:   []string{"me", other},
			LastIndex: l.Raft.LastIndex(),
			TripsMS:   map[string]int64{"me": 1, other: 1},
		})
	}
}
