package e2e

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
)

// TestExpiryAndRestoreInAMixedCluster leaves ephemeral names in a cluster of 0.3.0 and upgrades one
// replica. As the leader it expires them and restores a backup. The other replicas must apply the
// same changes, and the upgraded one must be able to roll back.
func TestExpiryAndRestoreInAMixedCluster(t *testing.T) {
	t.Parallel()
	c := prepareCluster(t, 3, churnTimes...)
	older := release(t, "v0.3.0")
	for _, r := range c.replicas {
		r.bin = older
		r.launch(t)
	}
	upgraded := c.follower(t)
	c.churnNsqds(t, 0, 3)
	eventually(t, clusterPatience, func() error { return upgraded.hasTopic("replies-000-0002#ephemeral") })

	upgraded.stop(t, syscall.SIGTERM)
	upgraded.bin = programs.raftlookupd
	upgraded.start(t)
	eventually(t, clusterPatience, func() error {
		if _, err := upgraded.tryLookupctl(t, "transfer", upgraded.name); err != nil {
			t.Log(err)
		}
		return c.everywhere(func(l *lookupd) error {
			f, err := footprintOf(l)
			if err != nil {
				return err
			}
			return f.checkIdle()
		})
	})

	mustConnect(t, upgraded.lookupd, "live", "orders billing")
	backup := filepath.Join(t.TempDir(), "registry.snap")
	upgraded.lookupctl(t, "snapshot", "save", backup)
	upgraded.lookupctl(t, "topic", "delete", "orders")
	upgraded.lookupctl(t, "snapshot", "restore", backup)
	eventually(t, clusterPatience, func() error {
		return c.everywhere(func(l *lookupd) error { return l.hasProducers("orders", "live:4150") })
	})
	c.agree(t)

	upgraded.stop(t, syscall.SIGTERM)
	upgraded.bin = older
	upgraded.start(t)
	c.agree(t)
	if channels, err := upgraded.channels("orders"); err != nil || fmt.Sprint(channels) != "[billing]" {
		t.Errorf("channels after the rollback: %v, %v", channels, err)
	}
}
