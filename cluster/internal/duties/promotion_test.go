package duties

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// Readers are not promoted, and a voter that was restarted as a reader is demoted. If that voter
// leads, a healthy voter takes over first.
func TestPromotionsAndDemotions(t *testing.T) {
	server := func(of autopilot.NodeType, state autopilot.RaftState, healthy bool) *autopilot.ServerState {
		return &autopilot.ServerState{
			Server: autopilot.Server{NodeType: of},
			State:  state,
			Health: autopilot.ServerHealth{Healthy: healthy},
		}
	}
	for name, c := range map[string]struct {
		leader raft.ServerID
		want   autopilot.RaftChanges
	}{
		"a voter leads": {"voter", autopilot.RaftChanges{
			Promotions: []raft.ServerID{"new"},
			Demotions:  []raft.ServerID{"reader"},
		}},
		"a reader leads": {"reader", autopilot.RaftChanges{Promotions: []raft.ServerID{"new"}, Leader: "other"}},
	} {
		s := &autopilot.State{
			Leader: c.leader,
			Voters: []raft.ServerID{"voter", "other", "sick", "reader"},
			Servers: map[raft.ServerID]*autopilot.ServerState{
				"voter":      server(autopilot.NodeVoter, autopilot.RaftVoter, true),
				"other":      server(autopilot.NodeVoter, autopilot.RaftVoter, true),
				"sick":       server(autopilot.NodeVoter, autopilot.RaftVoter, false),
				"reader":     server(nodeReader, autopilot.RaftVoter, true),
				"new":        server(autopilot.NodeVoter, autopilot.RaftNonVoter, true),
				"new reader": server(nodeReader, autopilot.RaftNonVoter, true),
			},
		}
		if got := (pilot{}).CalculatePromotionsAndDemotions(&autopilot.Config{},
			s); fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

// Autopilot sees which servers are alive. A server that has never caught up reports a negative last
// contact, and must count as unhealthy.
func TestWhatAutopilotSees(t *testing.T) {
	l := loneLeader(t)
	l.detector.Local.(*ownAnswers).stats.LastContactMS = -1
	if err := l.raft.AddNonvoter("gone", "gone", 0, eventually.Soon).Error(); err != nil {
		t.Fatal(err)
	}
	p, me := pilot{leader: l}, raft.ServerID(l.data.ID)
	known := p.KnownServers()
	for id, want := range map[raft.ServerID]autopilot.NodeStatus{me: autopilot.NodeAlive,
		"gone": autopilot.NodeFailed} {
		if s := known[id]; s == nil || s.NodeStatus != want || s.IsLeader != (id == me) {
			t.Errorf("%s: %+v, want %s", id, s, want)
		}
	}
	if s := p.FetchServerStats(t.Context(), map[raft.ServerID]*autopilot.Server{me: nil})[me]; s == nil ||
		s.LastContact < time.Hour {
		t.Errorf("%+v", s)
	}
}

// A reader is not promoted even while gossip does not list it.
func TestAutopilotKnowsReadersWithoutGossip(t *testing.T) {
	l := loneLeader(t)
	if err := l.raft.AddNonvoter("reader", "reader", 0, eventually.Soon).Error(); err != nil {
		t.Fatal(err)
	}
	l.peers.Update("reader", func(known *peers.Record) { known.Reader = true })
	if s := (pilot{leader: l}).KnownServers()["reader"]; s == nil || s.NodeType != nodeReader {
		t.Errorf("%+v", s)
	}
}

// Autopilot may decide to promote a server that was removed meanwhile.
func TestPromotionOfARemovedServer(t *testing.T) {
	l := loneLeader(t)
	for _, id := range []raft.ServerID{"gone", raft.ServerID(l.data.ID)} { // The second one is a voter already.
		if err := l.PilotRaft().AddVoter(id, raft.ServerAddress(id), 0, eventually.Soon).Error(); err != nil {
			t.Errorf("promotion of %s: %v", id, err)
		}
	}
	if servers := l.servers.All(); len(servers) != 1 {
		t.Errorf("servers %v", servers)
	}
}
