package partitions

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// recoveryTimeout exceeds hashicorp/raft's maximum backoff for an unreachable peer, 10.24 s.
const recoveryTimeout = 20 * time.Second

// TestCatchUpAfterPartition isolates a follower and then heals the network. The follower must have
// all changes within a second, and until then must not claim that its responses are fresh.
func TestCatchUpAfterPartition(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]time.Duration{
		"3s":  3 * time.Second,
		"8s":  8 * time.Second,
		"25s": 25 * time.Second,
	} {
		t.Run(name, func(t *testing.T) { catchUpAfterPartition(t, cut) })
	}
}

// TestCatchUpAfterLongPartition is TestCatchUpAfterPartition with a ten-minute partition.
func TestCatchUpAfterLongPartition(t *testing.T) {
	harness.Long(t)
	catchUpAfterPartition(t, 10*time.Minute)
}

func catchUpAfterPartition(t *testing.T, cut time.Duration) {
	s := newScene(t, 3)
	s.nsqds(1, s.Replicas...)
	leader, follower := s.leaderAndFollower()
	fresh := s.followFreshness(follower)
	heal := s.cut(s.Isolate(follower))
	s.hold(cut / 2)
	s.makeTopic(leader)
	fresh.acknowledged()
	s.hold(cut - cut/2)
	heal()
	healed := time.Now()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.within("a change through the follower commits", time.Second, recoveryTimeout, func() error {
			return s.commits(follower)
		})
	}()
	s.within("the follower has the changes that it missed", time.Second, recoveryTimeout, func() error {
		return s.hasMade(follower)
	})
	<-done
	s.hold(2 * time.Second)
	s.checkFreshness(fresh, healed)
	s.noneMissing()
}

// leaderAndFollower makes r1 the leader, and returns r1 and r3.
func (s *scene) leaderAndFollower() (leader, follower *fleet.Replica) {
	s.Helper()
	s.must(s.Lead(s.ctx, s.Replicas[0]))
	return s.Replicas[0], s.Replicas[2]
}

// TestCatchUpAfterKill kills a follower and restarts it after 8 or 25 s. It must be ready, with all
// changes, within 2 s.
func TestCatchUpAfterKill(t *testing.T) {
	t.Parallel()
	for name, away := range map[string]time.Duration{"8s": 8 * time.Second, "25s": 25 * time.Second} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, 3)
			s.nsqds(1, s.Replicas...)
			leader, follower := s.leaderAndFollower()
			fresh := s.followFreshness(follower)
			follower.Process.Kill()
			s.hold(away / 2)
			s.makeTopic(leader)
			fresh.acknowledged()
			s.hold(away - away/2)
			// Without priority, the follower can spend most of its time limit waiting for a processor.
			follower.Prioritized = true
			s.must(follower.Start())
			started := time.Now()
			s.within("a follower is ready", 2*time.Second, recoveryTimeout, func() error {
				return follower.Ready(s.ctx)
			})
			if err := s.hasMade(follower); err != nil {
				s.Errorf("ready without the earlier changes: %v", err)
			}
			s.within("a change through it commits", time.Second, recoveryTimeout, func() error {
				return s.commits(follower)
			})
			s.hold(time.Second)
			s.checkFreshness(fresh, started)
			s.noneMissing()
		})
	}
}
