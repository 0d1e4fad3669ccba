package duties

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// markLost declares a replica lost when it stops responding to Raft's heartbeats. The sessions of a
// lost replica become orphans and expire after the grace period. markLost runs until ctx is
// canceled.
func (l *Leader) markLost(ctx context.Context) {
	t := time.NewTicker(l.cfg.RaftTimeout)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		var changes []fsm.Change
		for _, lost := range newlyLost(l.registry.Head().Replicas(),
			l.peers.Unreachable(2*l.cfg.RaftTimeout), l.servers.All()) {
			l.log.Warn("a replica is lost: its nsqds stay listed for the grace period",
				"name", lost.Name, "id", lost.ID, "grace", l.cfg.ReplicaGrace)
			changes = append(changes, fsm.LoseReplica(lost.ID, lost.Incarnation))
		}
		l.ProposeCommands(changes...)
	}
}

// newlyLost returns the replicas in the registry that must now be declared lost. A replica
// qualifies if the silent argument lists its ID, or if the replica has been removed from Raft's
// configuration.
func newlyLost(known []fsm.Replica, silent []string, servers map[string]raft.Server) []fsm.Replica {
	return slices.DeleteFunc(known, func(k fsm.Replica) bool {
		_, in := servers[k.ID]
		return k.Lost || in && !slices.Contains(silent, k.ID)
	})
}
