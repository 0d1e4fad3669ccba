package storage

import (
	"bytes"
	"encoding/binary"
	"os"

	"github.com/hashicorp/raft"
)

// logEndKey is where a clean shutdown records the last index of the log, so that the next start can
// detect missing entries. bbolt leaves old versions of pages in the file, so a damaged page number
// can lead to a valid tree that lacks the newest entries.
//
// The value under this key is the ID of the transaction that wrote the value, followed by the
// index. Any later transaction makes the value obsolete. The key therefore never has to be deleted.
var logEndKey = []byte("LogEnd")

// recordLogEnd writes logEndKey. Nothing else may write to LogFile meanwhile.
func (s *Stores) recordLogEnd() error {
	last := s.Bolt.ends.Load().last
	if last == 0 || s.Space.overdue() {
		return nil
	}
	return s.Bolt.commit(func() error {
		meta, err := readMetaOf(s.logPath)
		if err != nil {
			return err
		}
		return s.Bolt.store.Set(logEndKey, append(encodeNumber(meta.transaction+1), encodeNumber(last)...))
	})
}

// recordedLogEnd returns the index under logEndKey, or 0 if that value is missing, damaged or
// outdated.
func recordedLogEnd(path string, store raft.StableStore) (uint64, error) {
	meta, err := readMetaOf(path)
	if err != nil {
		return 0, err
	}
	// Ignore the error, because Get fails only if the key is missing.
	value, _ := store.Get(logEndKey)
	index, current := bytes.CutPrefix(value, encodeNumber(meta.transaction))
	if !current || len(index) < 8 || !bytes.Equal(index, encodeNumber(binary.BigEndian.Uint64(index))) {
		return 0, nil
	}
	return binary.BigEndian.Uint64(index), nil
}

func readMetaOf(path string) (boltMeta, error) {
	f, err := os.Open(path)
	if err != nil {
		return boltMeta{}, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return boltMeta{}, err
	}
	return readMeta(f, info.Size())
}
