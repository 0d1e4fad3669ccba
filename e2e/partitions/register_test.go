package partitions

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// late is a topic that an nsqd creates while its replica cannot commit or does not respond.
const late = "made-late"

// TestRegisterDuringFault makes nsqds register a topic while their only replica is isolated, has no
// quorum, or is paused. Existing topics must stay listed, and the new one must be listed once the
// nsqd has registered it again.
func TestRegisterDuringFault(t *testing.T) {
	t.Parallel()
	faults := map[string]func(s *scene) (heal func()){
		"cut": func(s *scene) func() { return s.cut(s.Isolate(s.Replicas[0])) },
		"noMajority": func(s *scene) func() {
			s.pause(s.Replicas[1:]...)
			return func() { s.resume(s.Replicas[1:]...) }
		},
		"pause": func(s *scene) func() {
			s.pause(s.Replicas[0])
			return func() { s.resume(s.Replicas[0]) }
		},
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, 3)
			nsqds := s.nsqds(4, s.Replicas[0])
			heal := fault(s)
			s.hold(time.Second)
			// Create the topics concurrently, because each nsqd waits up to 5 s for the topic's
			// channels.
			var all sync.WaitGroup
			for _, n := range nsqds {
				all.Go(func() {
					if err := n.Create(s.ctx, late); err != nil {
						s.Error(err)
					}
				})
			}
			s.hold(4 * time.Second)
			heal()
			all.Wait()
			s.within("all list what was registered during the fault", pingInterval+time.Second,
				reconnectTime, func() error {
					return s.producersOf(late, len(nsqds))
				})
			s.hold(pingInterval)
			s.noneMissing()
		})
	}
}

// producersOf checks that every replica lists want producers of topic.
func (s *scene) producersOf(topic string, want int) error {
	for _, r := range s.Replicas {
		got, err := r.Producers(s.ctx, topic)
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("%s lists %d producers of %s, want %d", r.Name(), got, topic, want)
		}
	}
	return nil
}
