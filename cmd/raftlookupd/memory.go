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

// heapPercent of the memory limit is for Go's heap. The rest is for the log's pages, which the
// kernel maps, and for the program.
const heapPercent = 85

// limitHeap makes Go collect garbage before the process reaches the memory limit of its control
// group, unless GOMEMLIMIT is set. Go itself lets the heap grow to twice what lives, whatever the
// limit.
func limitHeap(log *slog.Logger) {
	if _, set := os.LookupEnv("GOMEMLIMIT"); set {
		return
	}
	if limit := platform.MemoryLimit(); limit < math.MaxInt64 {
		debug.SetMemoryLimit(limit / 100 * heapPercent)
		log.Info("the memory limit of this process is that of its control group",
			"bytes", limit, "heap_percent", heapPercent)
	}
}

// ballastBytes is how much more garbage Go leaves in a small heap before it collects. Without
// ballast a replica with few nsqds collects dozens of times a second under many lookups, which
// takes a tenth of their processor time.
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

// keepBallast keeps memory that nothing uses, until the heap is larger than that. Go collects when
// the heap has grown by what was alive, so the ballast counts. It takes no real memory, because
// nothing touches it.
func keepBallast(ballast []byte) {
	alive := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(alive)
	if alive[0].Value.Uint64() < 2*uint64(len(ballast)) {
		runtime.AddCleanup(new([16]byte), keepBallast, ballast) // runs after the next collection
	}
}
