package faults

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// backPatience is longer than the backoff of hashicorp/raft for an unreachable peer (10.24 s).
const backPatience = 20 * time.Second

// TestBackAfterCut isolates a follower, and heals the network. The follower must have all changes within a second, and
// must not claim before that that its answers are fresh.
func TestBackAfterCut(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]time.Duration{
		"3s":  3 * time.Second,
		"8s":  8 * time.Second,
		"25s": 25 * time.Second,
	} {
		t.Run(name, func(t *testing.T) { backAfterCut(t, cut) })
	}
}

// TestBackAfterLongCut does the same after ten minutes.
func TestBackAfterLongCut(t *testing.T) {
	harness.Long(t)
	backAfterCut(t, 10*time.Minute)
}

func backAfterCut(t *testing.T, cut time.Duration) {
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
		s.within("a follower's own change goes through", time.Second, backPatience, func() error {
			return s.commits(follower)
		})
	}()
	s.within("a follower has what was made without it", time.Second, backPatience, func() error {
		return s.hasMade(follower)
	})
	<-done
	s.hold(2 * time.Second)
	s.judge(fresh, healed)
	s.noneMissing()
}

// leaderAndFollower makes r1 the leader, and returns r1 and r3.
func (s *scene) leaderAndFollower() (leader, follower *fleet.Replica) {
	s.Helper()
	s.must(s.Lead(s.ctx, s.Replicas[0]))
	return s.Replicas[0], s.Replicas[2]
}

// TestBackAfterKill kills a follower and starts it after 25 s. It must be ready within 2 s, with all changes.
func TestBackAfterKill(t *testing.T) {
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
			s.must(follower.Start())
			started := time.Now()
			s.within("a follower is ready", 2*time.Second, backPatience, func() error { return follower.Ready(s.ctx) })
			if err := s.hasMade(follower); err != nil {
				s.Errorf("ready without what was made before: %v", err)
			}
			s.within("its own change goes through", time.Second, backPatience, func() error {
				return s.commits(follower)
			})
			s.hold(time.Second)
			s.judge(fresh, started)
			s.noneMissing()
		})
	}
}
