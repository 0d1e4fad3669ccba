package features

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestExpiryAndRestoreInAMixedCluster leaves ephemeral names in a 0.3.0 cluster and upgrades one
// replica, which then, as leader, expires them and restores a backup. The other replicas must apply
// the same changes, and the upgraded one must be able to roll back.
func TestExpiryAndRestoreInAMixedCluster(t *testing.T) {
	t.Parallel()
	c := harness.PrepareCluster(t, 3, churnTimes...)
	older := harness.Release(t, "v0.3.0")
	for _, r := range c.Replicas {
		r.Bin = older
		r.Launch(t)
	}
	upgraded := c.Follower(t)
	churnNsqds(t, c, 0, 3)
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return upgraded.HasTopic("replies-000-0002#ephemeral")
	})

	upgraded.Stop(t, syscall.SIGTERM)
	upgraded.Bin = harness.Programs.Raftlookupd
	upgraded.Start(t)
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		if _, err := upgraded.TryLookupctl(t, "transfer", upgraded.Name); err != nil {
			t.Log(err)
		}
		return c.CheckAll(func(l *harness.Lookupd) error {
			f, err := footprintOf(l)
			if err != nil {
				return err
			}
			return f.checkIdle()
		})
	})

	harness.MustConnect(t, upgraded.Lookupd, "live", "orders billing")
	backup := filepath.Join(t.TempDir(), "registry.snap")
	upgraded.Lookupctl(t, "snapshot", "save", backup)
	upgraded.Lookupctl(t, "topic", "delete", "orders")
	upgraded.Lookupctl(t, "snapshot", "restore", backup)
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("orders", "live:4150") })
	})
	c.WaitConverged(t)

	upgraded.Stop(t, syscall.SIGTERM)
	upgraded.Bin = older
	upgraded.Start(t)
	c.WaitConverged(t)
	if channels, err := upgraded.Channels("orders"); err != nil || fmt.Sprint(channels) != "[billing]" {
		t.Errorf("channels after the rollback: %v, %v", channels, err)
	}
}
