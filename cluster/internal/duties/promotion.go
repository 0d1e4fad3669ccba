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
	// stableTime is how long a new replica must be healthy before it is promoted to a voter.
	stableTime = 2 * time.Second
	// healthyLag is how many entries a healthy replica may be behind.
	healthyLag = 2048

	// nodeReader is autopilot's node type for a replica that was started as a reader.
	nodeReader autopilot.NodeType = "reader"
)

// pilot adapts this replica to autopilot, which promotes non-voters once they have caught up and
// are stable. Readers are never promoted. Autopilot does not remove dead servers; that is the job
// of CleanUpDeadServers.
type pilot struct {
	leader *Leader
	*autopilot.StablePromoter
}

func (l *Leader) newPilot() *autopilot.Autopilot {
	p := pilot{leader: l}
	return autopilot.New(l.PilotRaft(), p, autopilot.WithLogger(raftlog.Plain(l.log).Named("autopilot")),
		autopilot.WithPromoter(p),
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

// RemoveFailedServer implements autopilot.ApplicationIntegration. It is never called, because
// autopilot's own cleanup is disabled.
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

// autopilotContact converts peers.Stats.LastContactMS for autopilot. A negative value means that
// there was never any contact. Autopilot would read a negative value as very recent contact, and
// consider the server healthy.
func autopilotContact(ms int64) time.Duration {
	if ms < 0 {
		return time.Hour
	}
	return time.Duration(ms) * time.Millisecond
}

// GetNodeTypes implements autopilot.Promoter. It returns the types that KnownServers assigned.
func (p pilot) GetNodeTypes(_ *autopilot.Config, s *autopilot.State) map[raft.ServerID]autopilot.NodeType {
	types := make(map[raft.ServerID]autopilot.NodeType)
	for id, server := range s.Servers {
		types[id] = server.Server.NodeType
	}
	return types
}

// CalculatePromotionsAndDemotions implements autopilot.Promoter. It never promotes a reader, and it
// demotes a voter that was restarted as a reader. If that voter is the leader, leadership first
// moves to a healthy voter that is not a reader.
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
		changes.Leader = "" // Keep the current leader.
	}
	return changes
}
