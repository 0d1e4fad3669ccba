package torture

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/fault"
)

// blockLog blocks the leader's log output and then kills a follower. Raft's main loop then tries to
// log the follower's failure.
func blockLog(r *run, ctx context.Context) error {
	leader, follower := r.scene.Replicas[0], r.scene.Replicas[2]
	return r.step(ctx, fault.BlockLog(r.scene, leader), func() error {
		f := fault.Kill(r.scene, follower)
		return r.withFault(ctx, f, r.expectCommits(ctx, f, r.scene.Others(follower)...))
	})
}

func hangDisk(r *run, ctx context.Context) error {
	leader := r.scene.Replicas[0]
	f := fault.HangDisk(r.scene, leader)
	f.Length = 5 * time.Second
	return r.step(ctx, f, r.expectCommits(ctx, f, r.scene.Others(leader)...))
}
