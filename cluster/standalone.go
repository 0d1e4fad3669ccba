package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// standalonePoll is how often awaitStandalone checks whether the replica is ready.
const standalonePoll = 2 * time.Millisecond

// awaitStandalone blocks until a replica that is the only member of its cluster is ready, or until
// ctx is done. awaitStandalone returns immediately if readiness depends on other replicas, or on a
// disk that is full.
//
// Raft waits for a heartbeat timeout before its first election, but a sole server will never
// receive a heartbeat. awaitStandalone therefore starts the election immediately.
func (r *Replica) awaitStandalone(ctx context.Context) {
	identity := r.data.Identity()
	if len(seeds(r.cfg, r.data)) > 0 || identity.Expects(r.cfg.BootstrapExpect) != 1 || r.cfg.Reader {
		return
	}
	elected := false
	for len(r.servers.All()) <= 1 && !r.self.left.Load() && r.stores.Space.Fault() == nil {
		if ready, _ := r.Ready(); ready || r.raft.State() == raft.Shutdown {
			return
		}
		if !elected && r.servers.SoleServer() && r.raft.State() == raft.Follower {
			elected = true
			// Call Elect in the background, because it blocks while Raft waits for the disk. If
			// Elect fails, Raft's own timeout starts the election.
			r.lifecycle.background.Go(func() { _ = r.transport.Elect() })
		}
		if !await.Sleep(ctx, standalonePoll) {
			return
		}
	}
}
