package torture

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/torture/fault"
	"github.com/raftlookupd/raftlookupd/internal/testkit/history"
)

func copyBack(r *run, ctx context.Context) error {
	victim, knowing, behind := r.scene.Replicas[1], r.scene.Replicas[0], r.scene.Replicas[2]
	f := fault.OlderCopy(r.scene, victim, knowing, behind, func() error {
		_, err := fleet.Until(ctx, majorityTimeout, func() error {
			o := r.traffic.Ask(ctx, history.Operation{
				Client:  "keeper",
				Replica: knowing.Name(),
				Action:  history.CreateTopic,
				Topic:   "t-kept",
			})
			if o.Status != http.StatusOK {
				return fmt.Errorf("create a topic: %d %s", o.Status, o.Message)
			}
			return nil
		})
		return err
	})
	// Leave time for an election and more traffic.
	f.Length = 8 * time.Second
	return r.step(ctx, f, nil)
}

// blockLog blocks the leader's log output and then kills a follower, which Raft's main loop tries
// to log.
func blockLog(r *run, ctx context.Context) error {
	leader, follower := r.scene.Replicas[0], r.scene.Replicas[2]
	return r.step(ctx, fault.BlockLog(r.scene, leader), func() error {
		f := fault.Kill(r.scene, follower)
		return r.during(ctx, f, r.expectCommits(ctx, f, r.scene.Others(follower)...))
	})
}

func hangDisk(r *run, ctx context.Context) error {
	leader := r.scene.Replicas[0]
	f := fault.HangDisk(r.scene, leader)
	f.Length = 5 * time.Second
	return r.step(ctx, f, r.expectCommits(ctx, f, r.scene.Others(leader)...))
}
