package peers

import (
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// Turnover returns this replica's copy of the cluster's turnover. The caller must not modify it.
func (t *Table) Turnover() diag.Turnover {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.turnover
}

// UpdateTurnover passes a copy of the turnover to the change function, and saves the result. The
// function must not call the Table.
func (t *Table) UpdateTurnover(change func(*diag.Turnover)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := diag.Turnover{Missed: slices.Clone(t.turnover.Missed), Added: slices.Clone(t.turnover.Added)}
	change(&next)
	same := func(a, b diag.Transition) bool { return a.ID == b.ID && a.At.Equal(b.At) }
	if !slices.EqualFunc(next.Missed, t.turnover.Missed, same) ||
		!slices.EqualFunc(next.Added, t.turnover.Added, same) {
		t.turnover = next
		t.markDirty()
	}
}
