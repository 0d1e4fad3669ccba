package cluster

import (
	"errors"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// A leader whose write hangs stops its heartbeats long before the watchdog ends it. The others elect a leader. The
// replica follows that one once its disk works again.
func TestHungLeaderFallsSilent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		sick := c.choose("leader")
		c.disks[sick].hang()
		eventually.True(t, 2*eventually.Soon, "another leads and commits", func() error {
			r := c.others(sick)[0]
			if err := r.Change(t.Context(), fsm.CreateTopic("meanwhile")); err != nil {
				return err
			}
			if r.leadership.Term().Leader == c.replicas[sick].ID() {
				return errors.New("the replica leads whose disk hangs")
			}
			return nil
		})
		if s, err := c.replicas[sick].reads.ReadFresh(t.Context(), consistency.Leader, ""); err == nil &&
			!exists(s, "meanwhile") {
			t.Error("it answers as the leader after another was elected")
		}
		if len(c.replicas[sick].Failed()) > 0 {
			t.Errorf("it was told before: %v", <-c.replicas[sick].Failed())
		}
		c.disks[sick].repair()
		eventually.True(t, 2*eventually.Soon, "it follows", func() error {
			return c.replicas[sick].Change(t.Context(), fsm.CreateTopic("later"))
		})
		c.checkSameState()
	})
}
