package duties

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftlog"
)

const (
	pilotInterval  = time.Second
	pilotReconcile = time.Second
	// stableTime is how long a new replica has to be healthy before it gets a vote.
	stableTime = 2 * time.Second
	// healthyLag is how many entries a healthy replica may be behind.
	healthyLag = 2048

	// nodeReader is the type of a replica that was started not to vote.
	nodeReader autopilot.NodeType = "reader"
)

// pilot connects autopilot to this replica. Autopilot gives a vote to non-voters that have caught up and are stable,
// unless they are readers. It does not remove dead servers: CleanUpDeadServers does that.
type pilot struct {
	leader *Leader
	*autopilot.StablePromoter
}

func (l *Leader) newPilot() *autopilot.Autopilot {
	p := pilot{leader: l}
	return autopilot.New(l.PilotRaft(), p, autopilot.WithLogger(raftlog.Plain(l.log).Named("autopilot")), autopilot.WithPromoter(p),
		autopilot.WithUpdateInterval(pilotInterval), autopilot.WithReconcileInterval(pilotReconcile))
}

// AutopilotConfig implements autopilot.ApplicationIntegration.
func (p pilot) AutopilotConfig() *autopilot.Config {
	return &autopilot.Config{
		LastContactThreshold:    max(2*p.leader.cfg.RaftTimeout, time.Second),
		MaxTrailingLogs:         healthyLag,
		ServerStabilizationTime: stableTime,
	}
}

// NotifyState implements autopilot.ApplicationIntegration.
func (pilot) NotifyState(*autopilot.State) {}

// RemoveFailedServer implements autopilot.ApplicationIntegration. It is never called, because the configuration does
// not ask for it.
func (pilot) RemoveFailedServer(*autopilot.Server) {}

// KnownServers implements autopilot.ApplicationIntegration.
func (p pilot) KnownServers() map[raft.ServerID]*autopilot.Server {
	known := make(map[raft.ServerID]*autopilot.Server)
	term := p.leader.leadership.Term()
	for id := range p.leader.servers.All() {
		s := &autopilot.Server{
			ID:          raft.ServerID(id),
			Name:        p.leader.directory.NameOf(id),
			Address:     raft.ServerAddress(id),
			RaftVersion: 3,
			NodeStatus:  autopilot.NodeFailed,
			NodeType:    autopilot.NodeVoter,
			IsLeader:    term.Own && id == term.Leader,
		}
		if p.leader.detector.LivenessOf(id).State == peers.Alive {
			s.NodeStatus = autopilot.NodeAlive
		}
		if p.leader.directory.IsReader(id) {
			s.NodeType = nodeReader
		}
		known[s.ID] = s
	}
	return known
}

// FetchServerStats implements autopilot.ApplicationIntegration.
func (p pilot) FetchServerStats(
	ctx context.Context,
	servers map[raft.ServerID]*autopilot.Server,
) map[raft.ServerID]*autopilot.ServerStats {
	var ids []string
	for id := range servers {
		ids = append(ids, string(id))
	}
	stats := make(map[raft.ServerID]*autopilot.ServerStats)
	for id, s := range p.leader.detector.StatsOf(ctx, ids) {
		stats[raft.ServerID(id)] = &autopilot.ServerStats{
			LastContact: autopilotContact(s.LastContactMS),
			LastTerm:    s.LastTerm,
			LastIndex:   s.LastIndex,
		}
	}
	return stats
}

// autopilotContact returns the last contact of a peer for autopilot. ms is peers.Stats.LastContactMS. A negative one
// stands for never, but autopilot would take it for healthy.
func autopilotContact(ms int64) time.Duration {
	if ms < 0 {
		return time.Hour
	}
	return time.Duration(ms) * time.Millisecond
}

// GetNodeTypes implements autopilot.Promoter. It keeps the types of KnownServers.
func (p pilot) GetNodeTypes(_ *autopilot.Config, s *autopilot.State) map[raft.ServerID]autopilot.NodeType {
	types := make(map[raft.ServerID]autopilot.NodeType)
	for id, server := range s.Servers {
		types[id] = server.Server.NodeType
	}
	return types
}

// CalculatePromotionsAndDemotions implements autopilot.Promoter. Readers get no vote, and a voter that was restarted as
// a reader loses its own. If such a voter is the leader, a healthy voter that is no reader takes over first.
func (p pilot) CalculatePromotionsAndDemotions(c *autopilot.Config, s *autopilot.State) autopilot.RaftChanges {
	changes := p.StablePromoter.CalculatePromotionsAndDemotions(c, s)
	changes.Promotions = slices.DeleteFunc(changes.Promotions, func(id raft.ServerID) bool {
		return s.Servers[id].Server.NodeType == nodeReader
	})
	for _, id := range s.Voters {
		switch server := s.Servers[id]; {
		case server.Server.NodeType != nodeReader:
			if id != s.Leader && server.Health.Healthy {
				changes.Leader = id
			}
		case id != s.Leader:
			changes.Demotions = append(changes.Demotions, id)
		}
	}
	if leader, known := s.Servers[s.Leader]; !known || leader.Server.NodeType != nodeReader {
		changes.Leader = "" // the present leader stays
	}
	return changes
}
