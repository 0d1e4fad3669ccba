package partitions

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// TestNsqdExits stops one nsqd and kills another, whose connection the kernel then closes. Both
// must be unlisted immediately, and the others must stay.
func TestNsqdExits(t *testing.T) {
	s := newScene(t, 3)
	for _, replicas := range [][]*fleet.Replica{s.Replicas, s.Replicas[:1]} {
		s.measureRemoval("SIGTERM", s.nsqds(3, replicas...), func(n *fleet.Nsqd) error {
			return n.Process.Signal(syscall.SIGTERM)
		})
		s.measureRemoval("kill -9", s.nsqds(3, replicas...), func(n *fleet.Nsqd) error { n.Process.Kill(); return nil })
	}
	s.noneMissing()
}

// measureRemoval measures how long an nsqd stays listed after end has terminated it. A replica that
// detects a pause of its own, as on a busy machine, may rightly keep the nsqd; in that case the
// next nsqd is tried.
func (s *scene) measureRemoval(how string, nsqds []*fleet.Nsqd, end func(*fleet.Nsqd) error) {
	s.Helper()
	for _, n := range nsqds {
		s.watch.Release(n)
		before := time.Now()
		s.must(end(n))
		s.hold(3 * time.Second)
		after := s.watch.LastSeen(n).Sub(before)
		switch {
		case after <= time.Second+busy:
			s.row("time an nsqd stays listed after "+how, "%s", seconds(max(0, after)))
			return
		case !s.wasPaused(n):
			s.Errorf("%s was listed for %s after %s", n.Key(), seconds(after), how)
			return
		}
	}
	s.Errorf("%s: a replica was paused each time", how)
}

// wasPaused reports whether a replica has detached the nsqd's session because the replica was paused.
func (s *scene) wasPaused(n *fleet.Nsqd) bool {
	for _, r := range s.Replicas {
		text, err := os.ReadFile(r.Process.LogPath)
		s.must(err)
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, "client="+n.IP+":") &&
				strings.Contains(line, "detached: this process was paused") {
				return true
			}
		}
	}
	return false
}
