package partitions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// TestPartialPartition cuts only the link between the leader and one follower. Leadership must move
// exactly once, to the replica that both can reach, and the follower's nsqd must stay listed. The
// grace period and isolation timeout are shortened so that the partition outlasts both.
// -raft-timeout is raised so that a busy machine does not cause extra elections.
func TestPartialPartition(t *testing.T) {
	partialPartition(t, 22*time.Second, "-replica-grace", "10s", "-isolation-timeout", "5s", "-raft-timeout", "1s")
}

// TestPartialPartitionAtDefaults is TestPartialPartition with the default timeouts.
func TestPartialPartitionAtDefaults(t *testing.T) {
	harness.Long(t)
	partialPartition(t, 100*time.Second)
}

func partialPartition(t *testing.T, cut time.Duration, args ...string) {
	s := newScene(t, 3, args...)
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

// TestGraceSurvivesLeaderChanges kills a replica together with its nsqd, and transfers leadership
// every 6 s. The nsqd must stay listed for the 10 s grace period and be removed soon after, so a
// new leader must not restart the period.
func TestGraceSurvivesLeaderChanges(t *testing.T) {
	const grace, move, late = 10 * time.Second, 6 * time.Second, 4 * time.Second
	s := newScene(t, 3, "-replica-grace", grace.String(), "-isolation-timeout", "5s")
	r1, r2, r3 := s.Replicas[0], s.Replicas[1], s.Replicas[2]
	s.must(s.Lead(s.ctx, r1))
	dead := s.nsqds(1, r3)[0]
	s.nsqds(1, r1, r2)
	r3.Process.Kill()
	dead.Process.Kill()
	killed := time.Now()
	from, to := r1, r2
	for spent := move; spent < 3*grace; spent += move {
		s.hold(time.Until(killed.Add(min(spent, grace))))
		if spent >= grace {
			s.watch.Release(dead) // from here on it may be unlisted
		}
		s.hold(time.Until(killed.Add(spent)))
		if _, err := fleet.Until(s.ctx, recoveryTimeout, func() error { return s.transferred(from, to) }); err != nil {
			s.Fatal(err)
		}
		from, to = to, from
	}
	listed := s.watch.LastSeen(dead).Sub(killed)
	s.row("time a dead nsqd stays listed, with a 10 s grace period", "%s", seconds(listed))
	if listed > grace+late {
		s.Errorf("a dead nsqd was listed for %s, the grace is %v", seconds(listed), grace)
	}
	s.noneMissing()
}

// transferred returns nil if to is the leader. Otherwise it requests a transfer and returns an
// error.
func (s *scene) transferred(from, to *fleet.Replica) error {
	status, err := to.Status(s.ctx)
	if err == nil && status.Leader == to.Name() {
		return nil
	}
	return errors.Join(err, from.Transfer(s.ctx, to), fmt.Errorf("%s does not lead yet", to.Name()))
}
