package cluster

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/membership"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// A replica may crash after deciding to reset itself, and before deleting its data.
func TestResetAfterACrash(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		change(t, r, fsm.CreateTopic("topic"))
		if err := r.membership.RestartBlank([]string{"127.0.0.1:1"}); err != nil {
			t.Fatal(err)
		}
		id := r.ID()
		mustClose(t, r)
		r = open(t, cfg)
		if r.ID() == id || r.data.Cluster() != "" || r.registry.State().Counts().Topics != 0 {
			t.Errorf("it is not blank: id %s, %+v", r.ID(), r.raftStats.Stats())
		}
		if got := r.gossip.Addresses(); len(got) != 1 || got[0] != "127.0.0.1:1" {
			t.Errorf("it looks at %v", got)
		}
		time.Sleep(2 * membership.FormationPoll)
		if r.data.Cluster() != "" {
			t.Error("it formed a cluster of its own")
		}
	})
}
