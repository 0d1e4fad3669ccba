package cluster

import (
	"errors"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// A bootstrap that cannot write its entry leaves its term behind. The library would refuse the next attempt for that
// reason.
func TestBootstrapThatCannotBeWritten(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		disk.failAfter(writesBeforeFirstEntry, diskError("write", syscall.ENOSPC))
		r := open(t, cfg)
		checkFailure(t, r, cfg.DataPath, "free up space")
		disk.repair()
		again := raft.Configuration{
			Servers: []raft.Server{{ID: raft.ServerID(r.data.ID), Address: raft.ServerAddress(r.data.ID)}},
		}
		if err := r.raft.BootstrapCluster(again).Error(); err == nil || errors.Is(err, raft.ErrCantBootstrap) {
			t.Errorf("tried again before the replica has closed: %v", err)
		}
		mustClose(t, r)
		openReady(t, configAt(t, cfg.DataPath))
	})
}
