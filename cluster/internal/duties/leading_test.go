package duties

import (
	"log/slog"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/cluster/internal/proposals"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// leading is a Leader in a scripted cluster.
type leading struct {
	*Leader
	*leadertest.Cluster
}

// leads returns the replica "me" as the leader of the given other voters.
func leads(t *testing.T, voters ...string) *leading {
	t.Helper()
	c := leadertest.Start(t, voters...)
	proposer := &proposals.Proposer{Raft: c.Raft.Raft, Terms: c.Terms, Registry: c.Registry, Observe: func(error) {}}
	return &leading{Cluster: c, Leader: New(Config{
		Settings:   c.Settings,
		Data:       &storage.DataPath{ID: "me", Name: "me"},
		Proposer:   proposer,
		Servers:    c.Servers,
		Leadership: c.Terms,
		Registry:   c.Registry,
		Seen:       NewSeen(),
		Members:    c.Members,
		Peers:      c.Peers,
		Detector:   c.Detector,
		Local:      fakeLocal{},
		Log:        slog.New(slog.DiscardHandler),
	})}
}

// fakeLocal implements Local.
type fakeLocal struct{ partial, evicts bool }

func (l fakeLocal) Partial() bool { return l.partial }
func (l fakeLocal) Evicts() bool  { return l.evicts }
