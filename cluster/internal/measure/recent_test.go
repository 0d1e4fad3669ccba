package measure

import (
	"testing"
	"time"
)

func TestMedianIgnoresOutliersAndOldDurations(t *testing.T) {
	var r Recent
	want := func(d time.Duration) {
		t.Helper()
		if got := r.Median(); got != d {
			t.Errorf("the median is %v, want %v", got, d)
		}
	}
	want(0)
	for range 100 {
		r.add(time.Millisecond)
	}
	r.add(time.Second)
	want(time.Millisecond)
	for range len(r.durations) / 2 {
		r.add(time.Second)
	}
	want(time.Second)
}
