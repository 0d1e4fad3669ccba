package main

import (
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// heapPercent is the share of the memory limit that the Go heap may use. The rest is left for the
// memory-mapped Raft log and for the program itself.
const heapPercent = 85

// limitHeap sets Go's soft memory limit below the cgroup's limit, unless GOMEMLIMIT is set.
// Otherwise Go would let the heap grow to twice its live size, regardless of the cgroup.
func limitHeap(log *slog.Logger) {
	if _, set := os.LookupEnv("GOMEMLIMIT"); set {
		return
	}
	if limit := platform.MemoryLimit(); limit < math.MaxInt64 {
		debug.SetMemoryLimit(limit / 100 * heapPercent)
		log.Info("limiting the heap to fit the cgroup's memory limit",
			"bytes", limit, "heap_percent", heapPercent)
	}
}

// ballastBytes is the size of the heap ballast. Without it, a replica with a small registry and
// many lookups collects garbage dozens of times per second, which costs a tenth of its CPU time.
const ballastBytes = 16 << 20

// minBallastLimit is the smallest memory limit that leaves room for the ballast. Go counts the
// ballast against its limit although the pages are never touched, so under a smaller limit it would
// make collections more frequent instead of less.
const minBallastLimit = 8 * ballastBytes

// newBallast returns the ballast, or nil if GOMEMLIMIT or the cgroup's limit is too small for one.
func newBallast() []byte {
	if min(debug.SetMemoryLimit(-1), platform.MemoryLimit()) < minBallastLimit {
		return nil
	}
	return make([]byte, ballastBytes)
}

// keepBallast keeps the ballast reachable until the rest of the live heap outgrows it. The ballast
// delays collections because Go counts it as live, but it uses no physical memory because it is
// never touched.
func keepBallast(ballast []byte) {
	alive := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(alive)
	if alive[0].Value.Uint64() < 2*uint64(len(ballast)) {
		runtime.AddCleanup(new([16]byte), keepBallast, ballast) // This runs after the next collection.
	}
}
