package raftlog

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// lockWait is how long to wait for a killed process to release the file lock.
const lockWait = 5 * time.Second

// Open opens the Raft log in a data path.
func Open(dataPath string, readOnly bool) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dataPath, "raft.db"),
		// These options match raftlookupd's own.
		BoltOptions: &bbolt.Options{ReadOnly: readOnly, Timeout: lockWait, NoFreelistSync: true}})
}

// Last returns the newest log entry in a data path.
func Last(dataPath string) (entry raft.Log, err error) {
	store, err := Open(dataPath, true)
	if err != nil {
		return entry, err
	}
	defer store.Close()
	index, err := store.LastIndex()
	if err == nil {
		err = store.GetLog(index, &entry)
	}
	return entry, err
}

// Lengthen appends empty entries to the most up-to-date log among the given data paths. The caller
// must pass the data paths of a majority of the replicas. The other replicas receive the entries
// once a leader is elected.
func Lengthen(entries int, dataPaths ...string) error {
	var newest raft.Log
	var at string
	for _, path := range dataPaths {
		last, err := Last(path)
		if err != nil {
			return err
		}
		if last.Term > newest.Term || last.Term == newest.Term && last.Index > newest.Index {
			newest, at = last, path
		}
	}
	store, err := Open(at, false)
	if err != nil {
		return err
	}
	more := make([]*raft.Log, entries)
	for i := range more {
		more[i] = &raft.Log{
			Index: newest.Index + 1 + uint64(i),
			Term:  newest.Term,
			Type:  raft.LogCommand,
			Data:  fsm.EncodeCommands(),
		}
	}
	return errors.Join(store.StoreLogs(more), store.Close())
}
