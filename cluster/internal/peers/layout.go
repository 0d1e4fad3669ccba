package peers

import "github.com/raftlookupd/raftlookupd/internal/diag"

// Layout returns the argument of the last SetLayout, which may have preceded a restart.
func (t *Table) Layout() diag.Layout {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.layout
}

// SetLayout records how the nsqds are spread over this replica and its peers. It does not wait for the disk.
func (t *Table) SetLayout(layout diag.Layout) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if layout != t.layout {
		t.layout = layout
		t.markDirty()
	}
}
