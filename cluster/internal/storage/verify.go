package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Verify reads and checks the whole log and the newest snapshot, without writing. Verify runs
// before anything is opened for writing, because the libraries would panic on a corrupt file or
// silently skip part of the file. Errors wrap ErrData.
func (d *DataPath) Verify() (*Contents, error) {
	snapshot, err := d.verifySnapshots()
	if err != nil {
		return nil, err
	}
	state, err := d.verifyLog()
	if errors.Is(err, fsm.ErrTooNew) {
		return nil, DataError(d.Dir, "%s: %w", LogFile, err)
	}
	if err != nil {
		return nil, d.Damaged(LogFile, err)
	}
	state.isBootstrapped = d.current.Phase == Member
	if snapshot != nil {
		state.Snapshot = Entry{Index: snapshot.Index, Term: snapshot.Term}
	}
	if err := state.check(); err != nil {
		return nil, d.Damaged(LogFile, err)
	}
	return &Contents{LogState: state, data: d, snapshot: snapshot}, nil
}

// verifyLog reads every entry, the term and the vote. bbolt maps the file into memory, so an I/O
// error surfaces as a memory fault. verifyLog turns that fault into an error.
func (d *DataPath) verifyLog() (state LogState, err error) {
	path := d.Path(LogFile)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) && d.current.Phase != Member {
		return LogState{}, nil
	}
	if err != nil {
		return LogState{}, err
	}
	if info.Size() == 0 && d.current.Phase != Member {
		return LogState{}, nil // The first start was interrupted.
	}
	defer catchFaults(&err)()
	pages, err := verifyPages(path, info.Size())
	// An interrupted first start leaves a file without buckets.
	if err != nil || (len(pages.buckets) == 0 && d.current.Phase != Member) {
		return LogState{}, err
	}
	if !slices.Equal(pages.buckets, []string{confBucket, logsBucket}) {
		return LogState{}, fmt.Errorf("unexpected buckets %.20q", pages.buckets[:min(len(pages.buckets), 3)])
	}
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: readOnly()})
	if err != nil {
		return LogState{}, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if err := state.readEntries(checksummedLog{store}, pages.entries); err != nil {
		return LogState{}, err
	}
	vote, err := readOlderBallot(checksummedNumbers{store})
	if err != nil {
		return LogState{}, err
	}
	// A missing term is not checked here, because LogState.check reports it.
	if vote.votedIn > vote.term && vote.term > 0 {
		return LogState{}, fmt.Errorf("the last vote is in term %d, but the term is %d", vote.votedIn, vote.term)
	}
	state.term = vote.term
	state.recordedEnd, err = recordedLogEnd(path, store)
	return state, err
}

// readOnly returns the options with which Verify opens LogFile.
func readOnly() *bbolt.Options { return &bbolt.Options{ReadOnly: true, Timeout: lockTimeout} }

// lockTimeout bounds the wait for bbolt's own file lock. No other replica can hold that lock,
// because this process has already locked the whole data path.
const lockTimeout = time.Second

// verifyPages verifies the structure of the file before bbolt opens it.
func verifyPages(path string, size int64) (found pages, err error) {
	if size == 0 {
		return found, errors.New("it is empty")
	}
	file, err := os.Open(path)
	if err != nil {
		return found, err
	}
	defer func() { _ = file.Close() }()
	buckets, err := walkBoltFile(file, size, func(bucket string, key []byte) error {
		if bucket != logsBucket {
			return nil
		}
		return found.add(key)
	})
	found.buckets = buckets
	return found, err
}

// The buckets of raft-boltdb.
const (
	// confBucket holds the term and the vote.
	confBucket = "conf"
	// logsBucket holds the entries, keyed by index.
	logsBucket = "logs"
)

// pages is the result of verifyPages.
type pages struct {
	buckets []string
	// entries holds the index ranges of the entries. The terms in these spans are not set.
	entries []span
}

// add adds the key of the next entry.
func (p *pages) add(key []byte) error {
	if len(key) != 8 {
		return fmt.Errorf("the key of an entry has %d bytes", len(key))
	}
	index := binary.BigEndian.Uint64(key)
	if n := len(p.entries); n > 0 && p.entries[n-1].Last+1 == index {
		p.entries[n-1].Last = index
		return nil
	}
	p.entries = append(p.entries, span{First: index, Last: index})
	return nil
}

// readEntries reads and verifies the entries with the given indexes, and adds them to s.
func (s *LogState) readEntries(store raft.LogStore, indexes []span) error {
	for _, found := range indexes {
		for i := found.First; i <= found.Last; i++ {
			var entry raft.Log
			if err := store.GetLog(i, &entry); err != nil {
				return fmt.Errorf("entry %d: %w", i, err)
			}
			if err := CheckEntry(&entry); err != nil {
				return fmt.Errorf("entry %d: %w", i, err)
			}
			s.Spans = appendEntry(s.Spans, Entry{i, entry.Term})
			s.Sizes.add(i, EntrySize(&entry))
		}
	}
	return nil
}
