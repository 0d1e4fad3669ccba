package main

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		heap, roots uint64
		want        int
	}{
		{want: maxGCPercent},
		{heap: 3 << 20, roots: 1 << 20, want: 150},
		{heap: 16 << 20, roots: 4 << 20, want: 45},
		{heap: 1 << 30, roots: 4 << 20, want: 95},
		{heap: 1 << 20, roots: 1 << 30, want: gcPercentStep},
	} {
		if got := gcPercent(c.heap, c.roots); got != c.want {
			t.Errorf("gcPercent(%d, %d) = %d, want %d", c.heap, c.roots, got, c.want)
		}
	}
}

func TestPaceCollectorFollowsTheHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	paceCollector()
	wantLow := func(what string, want bool) {
		t.Helper()
		eventually.True(t, eventually.Soon, what, func() error {
			runtime.GC()
			gogc := []metrics.Sample{{Name: "/gc/gogc:percent"}}
			metrics.Read(gogc)
			if percent := gogc[0].Value.Uint64(); (percent <= growthPercent) != want {
				return fmt.Errorf("GOGC is %d", percent)
			}
			return nil
		})
	}
	large := make([]byte, 2*minHeadroom)
	wantLow("a large heap gets a low percentage", true)
	runtime.KeepAlive(large)
	wantLow("a heap that has shrunk gets a higher one", false)
}
