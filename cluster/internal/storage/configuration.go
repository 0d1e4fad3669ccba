package storage

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// ConfigurationWatch keeps a leader from going on after it has failed to write a Raft configuration.
//
// hashicorp/raft adopts a new configuration even if it cannot store the entry (raft.go,
// appendConfigurationEntry). The replica would count votes and commits by a configuration that no log
// contains, and eventually save that configuration in a snapshot. Only a restart reloads the configuration
// from the log.
//
// The write is therefore repeated once the disk works, which to Raft is no different from a slow write. So is the
// write of the first entry, which bootstrapping cannot retry. Only a shutdown ends the wait.
type ConfigurationWatch struct {
	raft.LogStore
	Disk *DiskWatch
	// Leads reports whether Raft is in the leader state.
	Leads func() bool
	// failure is the error of the configuration's write. It is returned for all later writes, so that
	// nothing is committed before the replica has shut down.
	failure error
}

// StoreLog implements raft.LogStore.
func (w *ConfigurationWatch) StoreLog(entry *raft.Log) error { return w.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. Raft calls it from one goroutine.
func (w *ConfigurationWatch) StoreLogs(entries []*raft.Log) error {
	if w.failure != nil {
		return w.failure
	}
	err := w.LogStore.StoreLogs(entries)
	if err == nil || len(entries) == 0 {
		return err
	}
	// A leader writes each configuration on its own.
	reconfigures := len(entries) == 1 && entries[0].Type == raft.LogConfiguration && w.Leads()
	for (reconfigures || entries[0].Index == 1) && err != nil && w.Disk.Space.await() {
		err = w.LogStore.StoreLogs(entries)
	}
	if err != nil && reconfigures {
		w.failure = err
		w.Disk.fail(fmt.Errorf("cannot write a membership change (%w); shutting down because the log must be "+
			"reloaded: %s", err, makeRoom))
	}
	return err
}
