package cluster

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
	"github.com/raftlookupd/raftlookupd/internal/testkit/trees"
)

// A replica that has just installed a snapshot takes none of its own before the next entry.
func TestNoSnapshotsWhileTheLogIsEmpty(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		final, _, _ := crashBranches(t)
		for life, what := range []string{"after the snapshot", "after a start"} {
			dir := crashPath(t)
			n := startCrashNode(t, dir, trailingLogs, nil, false)
			n.append(final, 2, 1, 12, 12)
			n.install(final, 4, 40)
			if life == 1 {
				n.close()
				n = startCrashNode(t, dir, trailingLogs, nil, false)
			}
			err := n.ReloadConfig(raft.ReloadableConfig{
				TrailingLogs:      trailingLogs,
				SnapshotInterval:  5 * time.Millisecond,
				SnapshotThreshold: 8,
				HeartbeatTimeout:  time.Hour,
				ElectionTimeout:   time.Hour,
			})
			if err != nil {
				t.Fatal(err)
			}
			_ = n.Snapshot().Error() // the interval before this one is long
			before := trees.Read(t, filepath.Join(dir, storage.SnapshotDir))
			changed := ""
			if plainraft.BecomesTrue(200*time.Millisecond, func() bool {
				changed = trees.Difference(before, trees.Read(t, filepath.Join(dir, storage.SnapshotDir)))
				return changed != ""
			}) {
				t.Errorf("%s it takes snapshots: %s", what, changed)
			}
			if err := n.lead(final, 9, 1); err != nil {
				t.Error(err)
			}
			n.close()
		}
	})
}
