package limits

import (
	"fmt"
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// scriptedHeap reports what a test sets. Each forced collection takes the next of the forced sizes.
type scriptedHeap struct {
	live   int64
	forced []int64
}

func (h *scriptedHeap) Live() int64 { return h.live }

func (h *scriptedHeap) Collect() { h.live, h.forced = h.forced[0], h.forced[1:] }

// The registry's estimated size exceeds the budget in each case, so the heap decides.
func TestGarbageCausesNoRejections(t *testing.T) {
	const fits, tooLarge = minBudget / 2, minBudget * 2
	f := newLedgerFixture(t)
	for i := 0; f.registry.Head().Footprint() < minBudget; i++ {
		f.apply(fsm.CreateChannel(fmt.Sprint("topic", i), "c"))
	}
	for name, c := range map[string]struct {
		// periods holds the results of the collections that the runtime starts.
		periods [][]int64
		forced  []int64
		// full says for each period whether the replica rejects names at its end.
		full []bool
	}{
		"no garbage": {[][]int64{{fits}, {fits + 1}, {}}, nil, []bool{false, false, false}},
		"bursts of garbage": {
			[][]int64{{fits}, {tooLarge, tooLarge + 1}, {tooLarge, tooLarge + 1}, {}},
			[]int64{fits, fits},
			[]bool{false, false, false, false},
		},
		"a burst outlasts its period": {
			[][]int64{{fits}, {tooLarge}, {tooLarge + 2}},
			[]int64{tooLarge + 1},
			[]bool{false, false, true},
		},
		"a burst inflates the forced collection too": {
			[][]int64{{fits}, {tooLarge}, {}},
			[]int64{tooLarge + 1, fits},
			[]bool{false, false, false},
		},
		"the heap has grown": {
			[][]int64{{fits}, {tooLarge}, {}, {}},
			[]int64{tooLarge + 1, tooLarge + 2},
			[]bool{false, false, true, true},
		},
	} {
		heap := &scriptedHeap{forced: c.forced}
		w := newMemoryWatch(NewMemory(1), heap)
		var full []bool
		for _, collections := range c.periods {
			for _, heap.live = range collections {
				w.measure(f.registry)
			}
			w.endPeriod(f.registry)
			full = append(full, w.budget.Load() < f.registry.Head().Footprint()+nameBytes)
		}
		if !slices.Equal(full, c.full) || len(heap.forced) > 0 {
			t.Errorf("%s: full is %v, want %v; %d collections were not forced", name, full, c.full, len(heap.forced))
		}
	}
}
