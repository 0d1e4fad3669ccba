package proposals

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Recall has to wait for a dial of the leader. Its caller does not, but the shutdown does.
func TestRecallRunsInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Router{Background: new(await.Group)}
		r.mu.Lock() // Connect holds the lock while it dials.
		var returned, drained atomic.Bool
		go func() {
			r.Recall()
			returned.Store(true)
			r.Background.Wait()
			drained.Store(true)
		}()
		synctest.Wait()
		if !returned.Load() || drained.Load() {
			t.Errorf("during the dial: returned %v, drained %v", returned.Load(), drained.Load())
		}
		r.mu.Unlock()
		synctest.Wait()
		if !drained.Load() {
			t.Error("the recall has outlasted the dial")
		}
	})
}
