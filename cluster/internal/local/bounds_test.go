package local

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
)

// The replica's bound on unapplied changes covers all its sessions together. The next command waits
// until commits count as stalled.
func TestUnappliedChangesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.RegisterWindow = journal.MaxUnapplied
		j := journal.New("id", 1)
		table := NewSessions(cfg, j, closes)
		var sessions [2]*Session
		for n := range sessions {
			var err error
			if sessions[n], err = table.Open(nsqdInfo(n), func() {}); err != nil {
				t.Fatal(err)
			}
		}
		j.Observe(j.Newest(), ok)
		began := time.Now()
		for n := range journal.MaxUnapplied {
			register(t, sessions[n%2], topicChange(n).Topic, "")
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("the commands within the bound took %s", took)
		}
		if register(t, sessions[0], "over", ""); time.Since(began) != patience {
			t.Errorf("the command beyond it took %s, want %s", time.Since(began), patience)
		}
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
