package storage

import (
	"bytes"
	"errors"
	"hash/fnv"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// For any input, the walk neither panics nor visits more keys than could fit in the file.
func FuzzWalkBoltFile(f *testing.F) {
	path := filepath.Join(f.TempDir(), LogFile)
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{PageSize: minPageSize}})
	if err != nil {
		f.Fatal(err)
	}
	var entries []*raft.Log
	for i := range uint64(8) {
		entries = append(entries, &raft.Log{Index: i + 1, Data: make([]byte, 100*i)})
	}
	if err := errors.Join(store.StoreLogs(entries), store.Close()); err != nil {
		f.Fatal(err)
	}
	seed, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, file []byte) {
		keys := 0
		_, _ = walkBoltFile(bytes.NewReader(file), int64(len(file)), func(string, []byte) error {
			if keys++; keys > len(file)/elementSize {
				t.Fatalf("%d keys in %d bytes", keys, len(file))
			}
			return nil
		})
	})
}

// newPage returns a page of the smallest size whose content is the given numbers.
func newPage(id uint64, kind, count uint16, numbers ...uint64) []byte {
	page := native.AppendUint16(native.AppendUint16(native.AppendUint64(nil, id), kind), count)
	page = native.AppendUint32(page, 0)
	for _, n := range numbers {
		page = native.AppendUint64(page, n)
	}
	return append(page, make([]byte, minPageSize-len(page))...)
}

// sparseFile holds zeros, except for a meta page at one offset.
type sparseFile struct {
	offset int64
	meta   []byte
}

func (f sparseFile) ReadAt(p []byte, offset int64) (int, error) {
	if offset == f.offset+pageHeaderSize {
		copy(p, f.meta)
	}
	return len(p), nil
}

func TestPageSizeIsBounded(t *testing.T) {
	for _, c := range []struct {
		offset, pageSize int64
		valid            bool
	}{
		{0, minPageSize - 1, false},
		{0, minPageSize, true},
		{maxPageSize, maxPageSize, true},
		{0, maxPageSize + 1, false},
		{2 * maxPageSize, maxPageSize, false},
	} {
		meta := native.AppendUint32(native.AppendUint32(nil, boltMagic), boltVersion)
		meta = append(native.AppendUint32(meta, uint32(c.pageSize)), make([]byte, metaSize-20)...)
		sum := fnv.New64a()
		sum.Write(meta)
		_, err := readMeta(sparseFile{c.offset, native.AppendUint64(meta, sum.Sum64())}, 4*maxPageSize)
		if (err == nil) != c.valid {
			t.Errorf("%+v: error %v", c, err)
		}
	}
}

// Each invalid structure differs from a valid one in a single respect.
func TestMalformedPages(t *testing.T) {
	none := func(boltElement) error { return nil }
	with := func(page []byte) *boltFile {
		return &boltFile{
			file: bytes.NewReader(append(make([]byte, 2*minPageSize), page...)),
			meta: boltMeta{pageSize: minPageSize, freelist: 2, pages: 200},
			used: make([]bool, 200),
		}
	}
	inline := func(page []byte, size int) error {
		value := append(make([]byte, bucketHeaderSize), page...)[:size]
		return with(nil).walkBucket(boltElement{flags: bucketFlag, value: value}, none)
	}
	const empty, room = bucketHeaderSize + pageHeaderSize, (minPageSize - pageHeaderSize) / 8
	var free []uint64
	for id := range uint64(room) {
		free = append(free, 3+id)
	}
	leaf := newPage(2, leafPage, 0)
	if err := errors.Join(
		inline(newPage(0, leafPage, 0), empty),
		with(leaf).walkTree(2, keyRange{}, maxTreeDepth, none),
		with(newPage(2, freelistPage, room, free...)).checkFreelist(),
	); err != nil {
		t.Errorf("valid pages: %v", err)
	}
	for name, err := range map[string]error{
		"a short bucket header":      inline(nil, bucketHeaderSize-1),
		"an inline page with an ID":  inline(newPage(2, leafPage, 0), empty),
		"an inline freelist":         inline(newPage(0, freelistPage, 0), empty),
		"a tree that is too deep":    with(leaf).walkTree(2, keyRange{}, maxTreeDepth+1, none),
		"an empty child":             with(leaf).walkTree(2, keyRange{firstKey: []byte("k")}, 1, none),
		"a leaf as the freelist":     with(leaf).checkFreelist(),
		"a freelist beyond its page": with(newPage(2, freelistPage, room+1, free...)).checkFreelist(),
	} {
		if err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
