package cluster

import (
	"fmt"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// A replica that has caught up by a snapshot keeps no entries from before it.
func TestNothingIsLeftBeforeAnInstalledSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGapCluster(t)
		r := c.start(2)
		waitReady(t, r)
		if r.stores.RaftLog == nil {
			t.Error("the log is not followed while Raft runs")
		}
		eventually.True(t, eventually.Soon, "the log begins after the snapshot", func() error {
			first, err := r.stores.Log.FirstIndex()
			if end := r.stores.Snapshots.Newest().Index; err != nil || end == 0 || first > 0 && first <= end {
				return fmt.Errorf("it begins at %d, the snapshot ends at %d, error %v", first, end, err)
			}
			return nil
		})
	})
}
