package pause

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAfterFunc(t *testing.T) {
	for _, stops := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var called atomic.Bool
			stop := AfterFunc(time.Second, func() { called.Store(true) })
			synctest.Sleep(time.Second - 1)
			if called.Load() {
				t.Error("called too early")
			}
			if stops {
				stop()
				stop()
			}
			synctest.Sleep(time.Second)
			if called.Load() == stops {
				t.Errorf("stopped: %v, called: %v", stops, called.Load())
			}
		})
	}
}

func TestWithTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		<-ctx.Done()
		took, cause := time.Since(began), context.Cause(ctx)
		if took != 20*time.Second || !errors.Is(cause, context.DeadlineExceeded) {
			t.Errorf("ended after %s with %v", took, cause)
		}
	})
}
