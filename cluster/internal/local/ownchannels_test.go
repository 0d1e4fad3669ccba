package local

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// A replica that cannot commit would otherwise hide a pruned channel, which its nsqds will register again.
func TestDeletionTimesLeaveOutPrunes(t *testing.T) {
	run(t, func(r *replica) {
		r.atPeerTogether(fsm.CreateChannel("jobs", "pruned"), fsm.CreateChannel("jobs", "deleted"))
		r.atPeerTogether(fsm.PruneChannel("jobs", "pruned"), fsm.DeleteChannel("jobs", "deleted"))
		got := slices.Collect(maps.Keys(DeletionTimes(r.cfg.Registry.State(), "jobs")))
		if !slices.Equal(got, []string{"deleted"}) {
			t.Errorf("the deletions are of %q", got)
		}
	})
}

// The REGISTER may commit just after the peer has read its list.
func TestOwnChannelsIgnoreADeletionThatHasBeenApplied(t *testing.T) {
	run(t, func(r *replica) {
		r.atPeerTogether(fsm.CreateChannel("jobs", "again"), fsm.DeleteChannel("jobs", "again"))
		deletedAt := DeletionTimes(r.cfg.Registry.State(), "jobs")
		r.register(r.connect(1), "jobs", "again")
		time.Sleep(time.Second)
		if got := r.OwnChannels("jobs", deletedAt); len(deletedAt) != 1 || !slices.Contains(got, "again") {
			t.Errorf("the channels are %q, given the deletions %v", got, deletedAt)
		}
	})
}

// A peer that runs 1.0.0 counts a prune as a deletion.
func TestOwnChannelsIgnoreAPruneThatHasBeenApplied(t *testing.T) {
	run(t, func(r *replica) {
		r.atPeerTogether(fsm.CreateChannel("jobs", "again"), fsm.PruneChannel("jobs", "again"))
		prunes := r.cfg.Registry.State().History(history.Filter{Kind: history.ChannelDeleted})
		r.register(r.connect(1), "jobs", "again")
		time.Sleep(time.Second)
		got := r.OwnChannels("jobs", map[string]time.Time{"again": prunes[0].Time})
		if !slices.Contains(got, "again") {
			t.Errorf("the channels are %q", got)
		}
	})
}
