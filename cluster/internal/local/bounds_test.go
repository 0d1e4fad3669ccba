package local

import (
	"testing"
	"testing/synctest"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// The replica's bound on unapplied changes covers all its sessions together. The next change is
// reported as pending, and reads do not wait for it, but it stays queued.
func TestUnappliedChangesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.RegisterWindow = journal.MaxUnapplied
		j := journal.New("id", 1)
		table := NewSessions(cfg, j, nil, closes)
		var sessions [2]*Session
		for n := range sessions {
			var err error
			if sessions[n], err = table.Open(nsqdInfo(n), func() {}); err != nil {
				t.Fatal(err)
			}
		}
		j.Observe(j.Newest(), ok)
		for n := range journal.MaxUnapplied {
			register(t, sessions[n%2], topicChange(n).Topic, "")
		}
		acked := j.Acked.Load()
		if pending, err := sessions[0].Register("over", ""); !pending || err != nil {
			t.Fatalf("pending %v, error %v", pending, err)
		}
		if j.Acked.Load() != acked || j.Newest() != acked+1 {
			t.Errorf("change %d is acknowledged and %d is queued, want %d and one more",
				j.Acked.Load(), j.Newest(), acked)
		}
		j.Observe(acked, ok)
		checkQueued(t, j, fsm.Register(sessions[0].Number(), "over", ""))
		register(t, sessions[1], "again", "")
	})
}

func TestViewHasTheBudgetOfTheRegistry(t *testing.T) {
	run(t, func(r *replica) {
		const budget = 1 << 20
		r.cfg.Registry.SetBudget(budget)
		r.isolate()
		r.State.mu.Lock()
		defer r.State.mu.Unlock()
		if got := r.view.registry.Budget(); got != budget {
			t.Errorf("the view may use %d bytes, want %d", got, budget)
		}
	})
}
