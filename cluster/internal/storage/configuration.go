package storage

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// ConfigurationWatch keeps a leader from using a Raft configuration that is not in its log.
//
// hashicorp/raft adopts a new configuration even if it fails to store the entry (raft.go,
// appendConfigurationEntry). The replica would count votes and commits by a configuration that no other
// replica has, and eventually save that configuration in a snapshot. On a full disk, the write therefore
// waits for space, and the other voters elect a new leader meanwhile. Any other failure shuts the replica
// down, because only a restart reloads the configuration from the log.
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
	// A leader writes each configuration on its own.
	if err == nil || len(entries) != 1 || entries[0].Type != raft.LogConfiguration || !w.Leads() {
		return err
	}
	for IsDiskFull(err) && w.Disk.Space.await() {
		err = w.LogStore.StoreLogs(entries)
	}
	w.failure = err
	// If the disk is still full, the wait has ended because the replica is already shutting down.
	if err != nil && !IsDiskFull(err) {
		w.Disk.fail(fmt.Errorf("cannot write a membership change (%w); shutting down because the log must be "+
			"reloaded: %s", err, makeRoom))
	}
	return err
}
