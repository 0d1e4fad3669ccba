package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// standalonePoll is how often AwaitStandalone checks whether the replica is ready.
const standalonePoll = 2 * time.Millisecond

// AwaitStandalone blocks until a replica that runs without others is ready, or ctx is done. It
// returns immediately if readiness depends on other replicas, or on a disk that is full.
//
// Raft waits for heartbeats before its first election, but nobody can send any to a sole server. So
// AwaitStandalone starts the election.
func (r *Replica) AwaitStandalone(ctx context.Context) {
	identity := r.disk.data.Identity()
	if len(seeds(r.cfg, r.disk.data)) > 0 || identity.Expects(r.cfg.BootstrapExpect) != 1 || r.cfg.Reader {
		return
	}
	elected := false
	for len(r.view.Servers()) <= 1 && !r.announcer.left.Load() && r.disk.stores.Space.Full() == nil {
		if ready, _ := r.Ready(); ready || r.view.Raft.State() == raft.Shutdown {
			return
		}
		if !elected && r.view.SoleServer() && r.view.Raft.State() == raft.Follower {
			elected = true
			// Elect blocks while Raft waits for the disk. If it fails, Raft's timeout still applies.
			r.view.Port.Go(func() { _ = r.view.Transport.Elect() })
		}
		if !await.Sleep(ctx, standalonePoll) {
			return
		}
	}
}
