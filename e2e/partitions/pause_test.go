package partitions

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// pingInterval is nsqd's PING interval. Its first PING comes one interval after its start.
const pingInterval = 15 * time.Second

// TestPause pauses the replica of four nsqds for longer than a PING interval.
func TestPause(t *testing.T) {
	eachRole(t, func(s *scene, r *fleet.Replica) {
		s.nsqds(4, r)
		s.pause(r)
		s.hold(16 * time.Second)
		s.resume(r)
		s.hold(reconnectTime)
		s.noneMissing()
	})
}

// TestPauseDuringPings pauses the replica of 15 nsqds for 1.5 s, 3 s and 0.5 s, each time just as
// their PINGs are due.
func TestPauseDuringPings(t *testing.T) {
	s := newScene(t, 3)
	r1 := s.Replicas[0]
	first := time.Now() // the other nsqds start within a few seconds
	s.nsqds(15, r1)
	for _, pause := range []time.Duration{1500 * time.Millisecond, 3 * time.Second, 500 * time.Millisecond} {
		s.holdUntilPing(first)
		s.pause(r1)
		s.hold(pause)
		s.resume(r1)
	}
	s.hold(pingInterval + 3*time.Second)
	s.noneMissing()
}

// holdUntilPing waits until the next PING of an nsqd that started at the given time.
func (s *scene) holdUntilPing(started time.Time) {
	s.Helper()
	rest := pingInterval - time.Since(started)%pingInterval
	s.hold(rest)
}

// TestPauseTwo pauses two of three replicas at once. Each nsqd is connected to only one replica.
func TestPauseTwo(t *testing.T) {
	t.Parallel()
	for name, pause := range map[string]time.Duration{"short": 3 * time.Second, "long": 12 * time.Second} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, 3)
			r1, r2 := s.Replicas[0], s.Replicas[1]
			first := time.Now()
			s.nsqds(3, r1)
			s.nsqds(3, r2)
			s.nsqds(1, s.Replicas[2])
			s.holdUntilPing(first)
			s.pause(r1, r2)
			s.hold(pause)
			s.resume(r1, r2)
			s.hold(reconnectTime)
			s.noneMissing()
		})
	}
}

// TestPauses pauses one and two replicas for durations from half a second to just under the grace
// period.
func TestPauses(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	for _, pause := range []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second,
		5 * time.Second, 10 * time.Second,
		20 * time.Second, 31 * time.Second, 45 * time.Second, 55 * time.Second} {
		for _, count := range []int{1, 2} {
			t.Run(pause.String()+[]string{"", " one", " two"}[count], func(t *testing.T) {
				s := newScene(t, 3)
				paused := s.Replicas[:count]
				for _, r := range s.Replicas {
					s.nsqds(4, r)
				}
				s.pauseOverPing(paused, pause)
				s.hold(reconnectTime)
				s.noneMissing()
			})
		}
	}
}

// pauseOverPing pauses the replicas, repeating short pauses so that some of them coincide with a
// PING.
func (s *scene) pauseOverPing(paused []*fleet.Replica, pause time.Duration) {
	for spent := time.Duration(0); spent < pingInterval; spent += 2 * pause {
		s.pause(paused...)
		s.hold(pause)
		s.resume(paused...)
		s.hold(min(pause, 3*time.Second))
	}
}
