package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func awaitContents(t *testing.T, r *Replica, want string) {
	t.Helper()
	eventually.True(t, eventually.Soon, "the expected topics and channels", func() error {
		if got := contents(r.registry.State()); got != want {
			return fmt.Errorf("%s has %.200q, want %q", r.Name(), got, want)
		}
		return nil
	})
}

// Ephemeral names that are already in the data path expire after a restart. Durable names and the
// names of connected nsqds stay.
func TestStoredEphemeralNamesExpire(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		dead := session(t, r, 1)
		for n := range 600 { // more than one batch
			register(t, dead, "orders", fmt.Sprintf("tail%d#ephemeral", n))
		}
		register(t, dead, "orders", "billing")
		register(t, dead, "replies#ephemeral", "worker")
		endSession(dead)
		awaitApplied(t, r)
		mustClose(t, r)

		cfg.ReplicaGrace = 200 * time.Millisecond
		cfg.IsolationTimeout = 150 * time.Millisecond
		r = openReady(t, cfg)
		register(t, session(t, r, 2), "orders", "tail7#ephemeral")
		awaitContents(t, r, "orders(true)[billing tail7#ephemeral] ")

		state := r.registry.State()
		if got := state.History(history.Filter{Kind: history.TopicDeleted}); len(got) != 1 || got[0].Caller != "expiry" {
			t.Errorf("history of deleted topics: %+v, want one by expiry", got)
		}
		if format := state.Format(); format > fsm.KindDrain.Format() {
			t.Errorf("format %d is in force, which prevents a rollback to 0.3.0", format)
		}
	})
}
