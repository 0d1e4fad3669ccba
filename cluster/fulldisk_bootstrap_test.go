package cluster

import (
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/membership"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// If the disk is full at the first start, a replica forms its cluster once there is space. The term is small enough to
// be written before, and then the library would refuse another attempt.
func TestBootstrapWaitsForSpace(t *testing.T) {
	disk := &fullDisk{}
	disk.full.Store(true)
	cfg := testConfig(t.TempDir())
	disk.on(&cfg)
	cfg.hooks.watch = func(w *storage.WatchedLog) { w.Space.Fill(syscall.ENOSPC) }
	r := open(t, cfg)
	if plainraft.BecomesTrue(5*membership.FormationPoll, func() bool { return r.data.Cluster() != "" }) {
		t.Error("it has formed a cluster on a full disk")
	}
	disk.full.Store(false)
	waitReady(t, r)
	if term, err := r.stores.Stable.GetUint64([]byte("CurrentTerm")); err != nil || term == 0 {
		t.Errorf("term %d, error %v", term, err)
	}
}
