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
	// live is the last measurement of the heap, and newest is the footprint that it allows.
	live, newest int64
	// allowed holds the largest footprint that was allowed in each of the last two periods with a measurement.
	// The larger one counts, so that a large response or a snapshot in progress causes no rejections.
	allowed [2]int64
	// periodEnded is set if the next measurement begins a new period.
	periodEnded bool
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
		free := w.memory.budget - live
		w.live, w.newest = live, registry.Head().Footprint()+free
		if w.periodEnded {
			w.allowed, w.periodEnded = [2]int64{w.newest, w.allowed[0]}, false
		}
		w.allowed[0] = max(w.allowed[0], w.newest)
	}
	w.budget.Store(max(w.estimated(registry), w.allowed[0], w.allowed[1]))
}

// estimated returns the footprint that is allowed whatever the size of the heap. An operator cannot shorten the
// history, so it never takes the whole budget.
func (w *memoryWatch) estimated(registry *fsm.Registry) int64 {
	return w.memory.budget - min(registry.HistoryBytes(), w.memory.budget/2)
}

// endPeriod lets the next measurement replace older ones. A garbage collection counts what is allocated while it
// runs as live, so a burst of garbage inflates several in a row. If the last one would make the replica reject
// names, endPeriod therefore measures again first.
func (w *memoryWatch) endPeriod(registry *fsm.Registry) {
	needed := registry.Head().Footprint() + nameBytes
	w.mu.Lock()
	isAboutToReject := max(w.estimated(registry), w.newest) < needed && needed <= w.budget.Load()
	w.mu.Unlock()
	if isAboutToReject {
		w.heap.Collect()
		w.measure(registry)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.periodEnded = true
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
