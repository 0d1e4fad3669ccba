package limits

import (
	"math"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// refreshInterval is how often a replica that is short of room forces a garbage collection. Left to
	// itself, an idle process would not notice for two minutes that its heap has shrunk.
	refreshInterval = 10 * time.Second
	// snapshotSteps is how many snapshots are taken while the registry grows to its budget. A restarted
	// replica admits names before it has replayed its log, so its snapshot must not be much too small.
	snapshotSteps = 8
)

// Heap measures the memory that a replica uses.
type Heap interface {
	// Live returns the bytes that the last garbage collection found in use. It must not block.
	Live() int64
	// Collect runs a garbage collection.
	Collect()
}

type processHeap struct{}

func (processHeap) Live() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

func (processHeap) Collect() { runtime.GC() }

// memoryWatch raises the budget by what the heap shows to be free. The footprint assumes the longest
// names, and is about twice too high for ordinary ones. The heap alone would not do either, because it is
// measured only at each garbage collection: the footprint covers the growth in between.
type memoryWatch struct {
	memory      Memory
	heap        Heap
	snapshotDue chan struct{}
	// budget is the largest footprint that is allowed now.
	budget atomic.Int64

	// lowest is the smallest footprint since the last request for a snapshot. Only requestSnapshot uses it.
	lowest int64
	// refreshedAt is used only by refresh.
	refreshedAt time.Time

	mu sync.Mutex
	// live is the last measurement of the heap.
	live int64
	// allowed holds the footprints that the last two measurements allow. The larger one counts, so that a
	// large response or a snapshot in progress causes no rejections.
	allowed [2]int64
}

func newMemoryWatch(memory Memory, heap Heap) *memoryWatch {
	w := &memoryWatch{
		memory:      memory,
		heap:        heap,
		snapshotDue: make(chan struct{}, 1),
		lowest:      math.MaxInt64,
	}
	w.budget.Store(memory.budget)
	return w
}

// measure updates the budget if the heap has been measured anew. It does not block.
func (w *memoryWatch) measure(registry *fsm.Registry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if live := w.heap.Live(); live != w.live {
		w.live = live
		free := w.memory.budget - live
		w.allowed = [2]int64{registry.Head().Footprint() + free, w.allowed[0]}
	}
	// An operator cannot shorten the history, so it never takes the whole budget.
	estimated := w.memory.budget - min(registry.HistoryBytes(), w.memory.budget/2)
	w.budget.Store(max(estimated, w.allowed[0], w.allowed[1]))
}

// refresh has the heap measured, at most once per refreshInterval.
func (w *memoryWatch) refresh() {
	if time.Since(w.refreshedAt) >= refreshInterval {
		w.refreshedAt = time.Now()
		w.heap.Collect()
	}
}

// requestSnapshot signals snapshotDue if the registry has grown by a step. It does not block.
func (w *memoryWatch) requestSnapshot(registry *fsm.Head) {
	footprint := registry.Footprint()
	w.lowest = min(w.lowest, footprint)
	if footprint-w.lowest >= w.budget.Load()/snapshotSteps {
		w.lowest = footprint
		await.Wake(w.snapshotDue)
	}
}
