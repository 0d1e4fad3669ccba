package storage

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// Contents is the verified log and newest snapshot of a data path. Reading the Contents writes
// nothing to disk.
type Contents struct {
	LogState

	data *DataPath
	// snapshot is the newest snapshot, or nil if there is none.
	snapshot *snapshotFiles
}

// Replay calls the restore function with the newest snapshot, if there is one. Replay then calls
// the apply function with each later entry. Errors wrap ErrData.
func (c *Contents) Replay(restore func(raft.SnapshotMeta, io.Reader) error, apply func(*raft.Log) error) error {
	if err := c.replay(restore, apply); err != nil {
		return c.data.Damaged("the log or the newest snapshot", err)
	}
	return nil
}

func (c *Contents) replay(restore func(raft.SnapshotMeta, io.Reader) error, apply func(*raft.Log) error) (err error) {
	if s := c.snapshot; s != nil {
		if err := s.readState(func(state io.Reader) error { return restore(s.SnapshotMeta, state) }); err != nil {
			return err
		}
	}
	if len(c.Spans) == 0 {
		return nil
	}
	store, err := raftboltdb.New(raftboltdb.Options{Path: c.data.Path(LogFile), BoltOptions: readOnly()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	for i := max(c.Snapshot.Index, c.Obsolete()) + 1; i <= c.Spans[len(c.Spans)-1].Last; i++ {
		var entry raft.Log
		err := checksummedLog{store}.GetLog(i, &entry)
		if err == nil {
			err = apply(&entry)
		}
		if err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
	}
	return nil
}
