package partitions

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// TestPartialPartition cuts only the link between the leader and one follower. Leadership must move
// exactly once, to the replica that both can reach, and the follower's nsqd must stay listed. The
// grace period and isolation timeout are shortened so that the partition outlasts both.
// -raft-timeout is raised so that a busy machine does not cause extra elections.
func TestPartialPartition(t *testing.T) {
	const cut = 22 * time.Second
	s := newScene(t, 3, "-replica-grace", "10s", "-isolation-timeout", "5s", "-raft-timeout", "1s")
	for _, r := range s.Replicas {
		s.nsqds(1, r)
	}
	leader, follower := s.leaderAndFollower()
	middle := s.Others(leader, follower)[0]
	leaders := s.followLeaders(middle)
	heal := s.cut(netlab.Between(leader.Node, follower.Node))
	end := time.Now().Add(cut)
	s.within("the replica that both can reach is leader", 10*time.Second, recoveryTimeout, func() error {
		status, err := follower.Status(s.ctx)
		if err == nil && status.Leader != middle.Name() {
			err = fmt.Errorf("%s says that %q leads", follower.Name(), status.Leader)
		}
		return err
	})
	s.within("all commit during the partition", time.Second, 2*time.Second, func() error {
		return s.commits(s.Replicas...)
	})
	s.hold(time.Until(end))
	heal()
	s.hold(5 * time.Second)
	if seen := leaders(); len(seen) > 2 {
		s.Errorf("leadership moved more than once: %v", seen)
	} else {
		s.row("sequence of leaders", "%v", seen)
	}
	s.noneMissing()
}

// followLeaders records the leaders that r reports. stop returns them in order.
func (s *scene) followLeaders(r *fleet.Replica) (stop func() []string) {
	ctx, cancel := context.WithCancel(s.ctx)
	var seen []string
	var loop sync.WaitGroup
	loop.Go(func() {
		repeat(ctx, func(ctx context.Context) {
			status, err := r.Status(ctx)
			if err == nil && status.Leader != "" && (len(seen) == 0 || seen[len(seen)-1] != status.Leader) {
				seen = append(seen, status.Leader)
			}
		})
	})
	stop = func() []string { cancel(); loop.Wait(); return slices.Clone(seen) }
	s.Cleanup(func() { stop() })
	return stop
}
