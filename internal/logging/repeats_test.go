package logging

import (
	"fmt"
	"testing"
	"time"
)

// The first maxKeys keys are rate-limited separately, and all further keys share one limit.
func TestRepeatsAreBounded(t *testing.T) {
	r := Repeats{Every: time.Minute}
	now, lines := time.Now(), 0
	count := func() {
		lines = 0
		for i := range 10 * maxKeys {
			if _, ok := r.Pass(now, fmt.Sprint(i)); ok {
				lines++
			}
		}
	}
	count()
	if lines != maxKeys+1 || len(r.last) > maxKeys+1 {
		t.Errorf("%d lines, %d keys", lines, len(r.last))
	}
	now = now.Add(time.Minute)
	if left, ok := r.Pass(now, ""); !ok || left != 9*maxKeys-1 {
		t.Errorf("overflow key: %d, %v", left, ok)
	}
}
