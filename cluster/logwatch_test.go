package cluster

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// failingLog is a log whose first write fails.
type failingLog struct {
	raft.LogStore
	failed bool
}

func (f *failingLog) StoreLogs(logs []*raft.Log) error {
	if !f.failed {
		f.failed = true
		return errors.New("no space left on device")
	}
	return f.LogStore.StoreLogs(logs)
}

// A bootstrap that cannot write its entry leaves its term behind. The library would refuse the next attempt for that
// reason.
func TestBootstrapThatCannotBeWritten(t *testing.T) {
	cfg := testConfig(t.TempDir())
	cfg.hooks.wrapLog = func(log raft.LogStore) raft.LogStore { return &failingLog{LogStore: log} }
	r := open(t, cfg)
	checkFailure(t, r, cfg.DataPath, "make room")
	again := raft.Configuration{
		Servers: []raft.Server{{ID: raft.ServerID(r.data.ID), Address: raft.ServerAddress(r.data.ID)}},
	}
	if err := r.raft.BootstrapCluster(again).Error(); err == nil || errors.Is(err, raft.ErrCantBootstrap) {
		t.Errorf("tried again before the replica has closed: %v", err)
	}
	mustClose(t, r)
	openReady(t, testConfig(cfg.DataPath))
}
