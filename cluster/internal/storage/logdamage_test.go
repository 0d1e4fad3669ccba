package storage_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

func TestMissingLog(t *testing.T) {
	dir := storagetest.New(t)
	if err := os.Remove(filepath.Join(dir, storage.LogFile)); err != nil {
		t.Fatal(err)
	}
	checkRejected(t, dir, storage.LogFile,
		"have a quorum without this replica; only then move the files out of the data path", storage.RestoreAdvice)
}

func TestEmptyLogThatHadEntries(t *testing.T) {
	dir := storagetest.New(t)
	if err := os.Remove(filepath.Join(dir, storage.LogFile)); err != nil {
		t.Fatal(err)
	}
	storagetest.WithLog(t, dir, func(*raftboltdb.BoltStore) {})
	checkRejected(t, dir, "lost all entries", "move the files out of the data path")
}

func TestLogThatLostEntries(t *testing.T) {
	base := storagetest.New(t)
	last := storagetest.Entries(t, base)
	for name, lost := range map[string][2]uint64{
		"the first":          {1, 1},
		"one in the middle":  {5, 5},
		"some in the middle": {4, 7},
	} {
		t.Run(name, func(t *testing.T) {
			dir := trees.Copy(t, base)
			for i := lost[0]; i <= lost[1]; i++ {
				if i >= uint64(len(last)) {
					t.Fatalf("the log has only %d entries", len(last))
				}
			}
			storagetest.WithLog(t, dir, func(store *raftboltdb.BoltStore) {
				if err := store.DeleteRange(lost[0], lost[1]); err != nil {
					t.Fatal(err)
				}
			})
			checkRejected(t, dir, "move the files out of the data path")
		})
	}
}

func TestTruncatedLog(t *testing.T) {
	base := storagetest.New(t)
	info, err := os.Stat(filepath.Join(base, storage.LogFile))
	if err != nil {
		t.Fatal(err)
	}
	size, page := int(info.Size()), os.Getpagesize()
	for _, length := range []int{0, 1, 15, 16, 79, 80, page - 1, page, page + 80, 2 * page,
		3 * page, 4 * page, size / 2} {
		t.Run(fmt.Sprint(length), func(t *testing.T) {
			dir := trees.Copy(t, base)
			storagetest.RewriteLog(t, dir, func(raw []byte) []byte { return raw[:length] })
			checkRejected(t, dir, storage.LogFile, "move the files out of the data path")
		})
	}
}

// The file may be longer than the pages in use. It counts as truncated if even one byte of those
// pages is missing, including a byte of a free last page.
func TestLogShorterThanItsMetaPage(t *testing.T) {
	dir := storagetest.New(t)
	db, err := bbolt.Open(filepath.Join(dir, storage.LogFile), 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	var size int64
	err = db.View(func(tx *bbolt.Tx) error { size = tx.Size(); return nil })
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	for _, missing := range []int64{1, int64(os.Getpagesize())} {
		dir := trees.Copy(t, dir)
		storagetest.RewriteLog(t, dir, func(raw []byte) []byte { return raw[:size-missing] })
		checkRejected(t, dir, "move the files out of the data path")
	}
	storagetest.RewriteLog(t, dir, func(raw []byte) []byte { return raw[:size] })
	if _, rejected := survivors(t, dir); rejected {
		t.Error("a file with the correct length was rejected")
	}
}

// Two entries have the same key. bbolt would detect that in its own goroutine, where a panic cannot
// be recovered.
func TestKeysOutOfOrder(t *testing.T) {
	dir := storagetest.New(t)
	var value []byte
	db, err := bbolt.Open(filepath.Join(dir, storage.LogFile), 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	key := func(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }
	err = db.View(func(tx *bbolt.Tx) error {
		value = bytes.Clone(tx.Bucket([]byte("logs")).Get(key(5)))
		return nil
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	storagetest.RewriteLog(t, dir, func(raw []byte) []byte {
		return bytes.ReplaceAll(raw, append(key(5), value...), append(key(4), value...))
	})
	checkRejected(t, dir, "out of order", "move the files out of the data path")
}

func TestGarbageInPlaceOfTheLog(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	noise := func(n int) []byte {
		raw := make([]byte, n)
		for i := range raw {
			raw[i] = byte(random.Uint32())
		}
		return raw
	}
	base := storagetest.New(t)
	for name, change := range map[string]func(raw []byte) []byte{
		"short":     func([]byte) []byte { return noise(100) },
		"long":      func(raw []byte) []byte { return noise(len(raw)) },
		"zeros":     func(raw []byte) []byte { return make([]byte, len(raw)) },
		"text":      func([]byte) []byte { return []byte("this is not a log\n") },
		"all pages": func(raw []byte) []byte { return append(raw[:2*os.Getpagesize()], noise(len(raw))...) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := trees.Copy(t, base)
			storagetest.RewriteLog(t, dir, change)
			checkRejected(t, dir, storage.LogFile, "move the files out of the data path")
		})
	}
}

// Each page in turn is overwritten with zeros or noise, and the loss of any page in use must be
// detected. The first two pages are an exception: they are meta pages, and losing one loses the
// last transaction, just as a power failure does.
func TestLostPages(t *testing.T) {
	base, page := storagetest.New(t), os.Getpagesize()
	// bbolt keeps a bucket in the root page until it fills a quarter of it, and pages have 16 KiB on macOS.
	var changes []fsm.Change
	for n := range page / 256 {
		changes = append(changes, fsm.CreateTopic(fmt.Sprint("topic", n)))
	}
	storagetest.Append(t, base, changes...)
	want := storagetest.Entries(t, base)
	info, err := os.Stat(filepath.Join(base, storage.LogFile))
	if err != nil {
		t.Fatal(err)
	}
	missed := 0
	for at := 0; at < int(info.Size()); at += page {
		for _, filler := range []byte{0, 0xff, 0x5a} {
			dir := trees.Copy(t, base)
			storagetest.RewriteLog(t, dir, func(raw []byte) []byte {
				copy(raw[at:at+page], bytes.Repeat([]byte{filler}, page))
				return raw
			})
			got, rejected := survivors(t, dir)
			switch {
			case rejected:
				missed++
			case at < 2*page && len(got) >= len(want)-1 && equalEntries(got, want[:len(got)]):
			case at >= 2*page && equalEntries(got, want):
			default:
				t.Errorf("page at %d filled with %#x: opened with %d of %d entries", at, filler, len(got), len(want))
			}
		}
	}
	if missed < 2*3 { // at least the root page and the entries
		t.Errorf("%d losses were noticed", missed)
	}
}

// survivors returns the log entries of a data path, or reports that startup correctly rejects it.
func survivors(t testing.TB, dir string) (all []raft.Log, rejected bool) {
	t.Helper()
	before := trees.Read(t, dir, storage.LockFile)
	if err := start(dir); err != nil {
		checkRejection(t, err, before, dir, "move the files out of the data path")
		return nil, true
	}
	return storagetest.Entries(t, dir), false
}

func equalEntries(a, b []raft.Log) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i].Index != b[i].Index || a[i].Term != b[i].Term || a[i].Type != b[i].Type ||
			!bytes.Equal(a[i].Data, b[i].Data) {
			return false
		}
	}
	return true
}

// One bit of each byte is flipped in turn, in the entries that open a replica, open sessions and
// register topics.
func TestFlippedBytesInChanges(t *testing.T) {
	dir := storagetest.New(t)
	var whole []byte
	storagetest.RewriteLog(t, dir, func(raw []byte) []byte { whole = raw; return raw })
	flips := 0
	for _, entry := range storagetest.Entries(t, dir) {
		if entry.Type != raft.LogCommand || flips > 300 {
			continue
		}
		found := 0
		for at := 0; ; { // bbolt's stale pages hold unused copies.
			i := bytes.Index(whole[at:], entry.Data)
			if i < 0 {
				break
			}
			found, at = found+1, at+i+len(entry.Data)
		}
		if found == 0 {
			t.Fatalf("entry %d is not stored contiguously in the file", entry.Index)
		}
		for i := range entry.Data {
			flips++
			flipped := bytes.Clone(entry.Data)
			flipped[i] ^= 1 << (i % 8)
			storagetest.RewriteLog(t, dir, func([]byte) []byte { return bytes.ReplaceAll(whole, entry.Data, flipped) })
			if _, rejected := survivors(t, dir); !rejected {
				t.Fatalf("entry %d: byte %d was turned over unnoticed", entry.Index, i)
			}
		}
	}
	t.Logf("%d bytes turned over", flips)
}

// Even without a checksum, the fields of the entries must be consistent with each other.
func TestContradictionsInTheLog(t *testing.T) {
	base := storagetest.New(t)
	middle := storagetest.Entries(t, base)[4]
	if middle.Type != raft.LogCommand || middle.Term == 0 {
		t.Fatalf("entry %d is of type %s, term %d", middle.Index, middle.Type, middle.Term)
	}
	for name, alter := range map[string]func(*raft.Log){
		"a term that falls":            func(e *raft.Log) { e.Term = 0 },
		"a term that rises":            func(e *raft.Log) { e.Term = 1 << 40 },
		"a change turned to a no-op":   func(e *raft.Log) { e.Type = raft.LogNoop },
		"a change turned to a barrier": func(e *raft.Log) { e.Type = raft.LogBarrier },
		"a change turned to a peer":    func(e *raft.Log) { e.Type = raft.LogAddPeerDeprecated },
		"a kind nobody knows":          func(e *raft.Log) { e.Type = 99 },
		"no change":                    func(e *raft.Log) { e.Data = nil },
	} {
		t.Run(name, func(t *testing.T) {
			dir := trees.Copy(t, base)
			entry := middle
			alter(&entry)
			storagetest.Store(t, dir, entry)
			checkRejected(t, dir, "entry", "move the files out of the data path")
		})
	}
}

func TestEntryInThePlaceOfAnother(t *testing.T) {
	dir := storagetest.New(t)
	db, err := bbolt.Open(filepath.Join(dir, storage.LogFile), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		logs, key := tx.Bucket([]byte("logs")), func(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }
		return logs.Put(key(4), bytes.Clone(logs.Get(key(5))))
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	checkRejected(t, dir, "entry 4", "move the files out of the data path")
}

func TestEntryOfANewerVersion(t *testing.T) {
	for name, newer := range map[string][]byte{
		"version": reseal(t, func(b []byte) { b[0] = 2 }),
		"origin":  reseal(t, func(b []byte) { b[1] = 3 }),
	} {
		t.Run(name, func(t *testing.T) {
			dir := storagetest.New(t)
			all := storagetest.Entries(t, dir)
			last := all[len(all)-1]
			storagetest.Store(t, dir, raft.Log{Index: last.Index + 1, Term: last.Term, Data: newer})
			checkRejected(t, dir, "newer version", "upgrade")
		})
	}
}

// reseal returns a modified entry with a valid checksum.
func reseal(t testing.TB, alter func([]byte)) []byte {
	t.Helper()
	whole := fsm.EncodeCommands()
	body := whole[:len(whole)-4]
	alter(body)
	return binary.BigEndian.AppendUint32(body, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}
