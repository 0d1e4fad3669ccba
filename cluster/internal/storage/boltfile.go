package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"slices"
)

// The layout of a bbolt file, format version 2. Numbers are in the machine's byte order.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	// A page header holds the ID (8 bytes), kind (2), element count (2) and number of overflow
	// pages (4).
	pageHeaderSize = 16
	// elementSize is the size of an element header. See boltPage.elements.
	elementSize = 16
	// A bucket header holds the root page (8 bytes) and a sequence number (8).
	bucketHeaderSize = 16
	// metaSize is the size of the content of a meta page. See parseMeta.
	metaSize = 64

	branchPage   = 0x01
	leafPage     = 0x02
	freelistPage = 0x10
	bucketFlag   = 0x01
	noFreelist   = math.MaxUint64

	minPageSize = 1 << 10
	maxPageSize = 1 << 24
	// maxTreeDepth bounds the recursion. A valid tree with 8-byte keys is far shallower.
	maxTreeDepth = 32
)

// ErrUnreadablePage means that a page of LogFile is damaged, or that the disk does not return it.
// Unlike a corrupt entry, such a page cannot be deleted, because bbolt reads what it deletes.
var ErrUnreadablePage = errors.New("unreadable log page")

var native = binary.NativeEndian

// boltMeta is the content of one of the two meta pages. The valid one with the greater transaction
// id describes the file.
type boltMeta struct {
	pageSize    int64
	root        uint64
	freelist    uint64
	pages       uint64
	transaction uint64
}

// parseMeta parses a meta page without its header, and reports whether its checksum matches.
func parseMeta(raw []byte) (boltMeta, bool) {
	sum := fnv.New64a()
	_, _ = sum.Write(raw[:metaSize-8])
	meta := boltMeta{
		pageSize:    int64(native.Uint32(raw[8:])),
		root:        native.Uint64(raw[16:]),
		freelist:    native.Uint64(raw[32:]),
		pages:       native.Uint64(raw[40:]),
		transaction: native.Uint64(raw[48:]),
	}
	valid := native.Uint32(raw) == boltMagic && native.Uint32(raw[4:]) == boltVersion &&
		native.Uint64(raw[metaSize-8:]) == sum.Sum64()
	return meta, valid && meta.pageSize >= minPageSize && meta.pageSize <= maxPageSize
}

// readMeta returns the meta page that bbolt will use.
//
// bbolt treats an invalid meta page as a torn write and falls back to the previous transaction. If
// a single flipped bit explains the damage, the write did complete, and the fallback would lose
// entries that this replica has acknowledged. readMeta returns an error in that case.
func readMeta(file io.ReaderAt, size int64) (boltMeta, error) {
	read := func(offset int64) ([]byte, error) {
		raw := make([]byte, metaSize)
		_, err := file.ReadAt(raw, offset+pageHeaderSize)
		return raw, err
	}
	first, err := read(0)
	if err != nil {
		return boltMeta{}, fmt.Errorf("read the meta page: %w", err)
	}
	a, aValid := parseMeta(first)
	for offset := int64(minPageSize); offset <= maxPageSize && offset < size; offset *= 2 {
		if aValid {
			offset = a.pageSize
		}
		second, err := read(offset)
		if err != nil {
			return boltMeta{}, fmt.Errorf("read the meta page: %w", err)
		}
		switch b, bValid := parseMeta(second); {
		case aValid && bValid && b.transaction > a.transaction:
			return b, nil
		case aValid && bValid:
			return a, nil
		case aValid:
			return a, checkFallback(a, second)
		case bValid:
			return b, checkFallback(b, first)
		}
	}
	return boltMeta{}, errors.New("no valid meta page")
}

// checkFallback returns an error if flipping a single bit would turn the invalid meta page into one
// that is intact and newer than the valid page.
func checkFallback(valid boltMeta, invalid []byte) error {
	for bit := range 8 * metaSize {
		invalid[bit/8] ^= 1 << (bit % 8)
		meta, ok := parseMeta(invalid)
		invalid[bit/8] ^= 1 << (bit % 8)
		if ok && meta.transaction > valid.transaction {
			return errors.New("checksum mismatch in the newest meta page")
		}
	}
	return nil
}

// boltFile checks the structure of a bbolt file without the library. bbolt trusts page headers, so
// one flipped bit can make the library allocate without bound, or panic in a goroutine of its own.
//
// Every page is read at most once and every length is compared with the file's size before it is
// used, so time and memory are bounded by the size of the file.
type boltFile struct {
	file io.ReaderAt
	meta boltMeta
	// used marks the pages that have been visited, indexed by page ID.
	used []bool
}

// walkBoltFile verifies every page that is in use. The walk calls the visit function for each key
// of each bucket, in order, and returns the names of the buckets. Nested buckets are not supported,
// and raft-boltdb does not create any.
func walkBoltFile(file io.ReaderAt, size int64, visit func(bucket string, key []byte) error) ([]string, error) {
	meta, err := readMeta(file, size)
	if err != nil {
		return nil, err
	}
	if present := uint64(size / meta.pageSize); meta.pages > present {
		return nil, fmt.Errorf("%d pages are missing at its end", meta.pages-present)
	}
	f := &boltFile{file: file, meta: meta, used: make([]bool, meta.pages)}
	var buckets []string
	err = f.walkTree(meta.root, keyRange{}, 0, func(bucket boltElement) error {
		name := string(bucket.key)
		buckets = append(buckets, name)
		return f.walkBucket(bucket, func(e boltElement) error {
			if e.flags != 0 {
				return fmt.Errorf("a key has the flags %#x", e.flags)
			}
			return visit(name, e.key)
		})
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreadablePage, err)
	}
	return buckets, f.checkFreelist()
}

// walkBucket visits the elements of a bucket. A small bucket is stored inline, after its header.
func (f *boltFile) walkBucket(bucket boltElement, visit func(boltElement) error) error {
	if bucket.flags != bucketFlag || len(bucket.value) < bucketHeaderSize {
		return errors.New("invalid bucket header")
	}
	root, inline := native.Uint64(bucket.value), boltPage(bucket.value[bucketHeaderSize:])
	if root != 0 && len(inline) == 0 {
		return f.walkTree(root, keyRange{}, 0, visit)
	}
	if root != 0 || len(inline) < pageHeaderSize || inline.id() != 0 || inline.kind() != leafPage {
		return errors.New("invalid inline bucket")
	}
	elements, end, err := inline.elements(keyRange{})
	if err != nil {
		return fmt.Errorf("inline bucket: %w", err)
	}
	if end != len(inline) {
		return errors.New("an inline bucket is longer than its elements")
	}
	for _, e := range elements {
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

// keyRange holds the constraints that a branch page puts on the keys of a child. A nil bound is no
// constraint.
type keyRange struct {
	// firstKey is the key that the child must start with. bbolt uses that key to locate the child
	// in its parent.
	firstKey []byte
	// limit is greater than all of the child's keys.
	limit []byte
}

// walkTree visits the leaf elements below a page, in order.
func (f *boltFile) walkTree(id uint64, keys keyRange, depth int, visit func(boltElement) error) error {
	page, err := f.readPage(id)
	if err != nil {
		return err
	}
	if (page.kind() != leafPage && page.kind() != branchPage) || depth > maxTreeDepth {
		return fmt.Errorf("page %d is not part of a tree", id)
	}
	elements, _, err := page.elements(keys)
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	for i, e := range elements {
		if page.kind() == leafPage {
			err = visit(e)
		} else {
			child := keyRange{firstKey: e.key, limit: keys.limit}
			if i+1 < len(elements) {
				child.limit = elements[i+1].key
			}
			err = f.walkTree(e.child, child, depth+1, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readPage reads a page with its overflow pages, and marks them as used.
func (f *boltFile) readPage(id uint64) (boltPage, error) {
	if err := f.claim(id, 1); err != nil {
		return nil, err
	}
	offset := int64(id) * f.meta.pageSize
	page := make(boltPage, f.meta.pageSize)
	if _, err := f.file.ReadAt(page, offset); err != nil {
		return nil, fmt.Errorf("read page %d: %w", id, err)
	}
	if page.id() != id {
		return nil, fmt.Errorf("page %d claims to be page %d", id, page.id())
	}
	if page.overflow() == 0 {
		return page, nil
	}
	if err := f.claim(id+1, page.overflow()); err != nil {
		return nil, fmt.Errorf("page %d has %d overflow pages: %w", id, page.overflow(), err)
	}
	page = make(boltPage, int64(page.overflow()+1)*f.meta.pageSize)
	if _, err := f.file.ReadAt(page, offset); err != nil {
		return nil, fmt.Errorf("read page %d: %w", id, err)
	}
	return page, nil
}

// claim marks n pages as used. The first two pages of the file are the meta pages.
func (f *boltFile) claim(first, n uint64) error {
	if first < 2 || first >= f.meta.pages || n > f.meta.pages-first {
		return fmt.Errorf("page %d is out of range", first+n-1)
	}
	if i := slices.Index(f.used[first:first+n], true); i >= 0 {
		return fmt.Errorf("page %d is used twice", first+uint64(i))
	}
	for i := range n {
		f.used[first+i] = true
	}
	return nil
}

// checkFreelist verifies that no page in the freelist is in use. Replicas do not store a freelist,
// but a new file has one, as does a file that another tool has written to.
func (f *boltFile) checkFreelist() error {
	if f.meta.freelist == noFreelist {
		return nil
	}
	page, err := f.readPage(f.meta.freelist)
	if err != nil {
		return fmt.Errorf("freelist: %w", err)
	}
	count, ids := uint64(page.count()), page[pageHeaderSize:]
	// The count has overflowed the header, so the real count is in the first element.
	if count == math.MaxUint16 {
		count, ids = native.Uint64(ids), ids[8:]
	}
	if page.kind() != freelistPage || count > uint64(len(ids)/8) {
		return errors.New("invalid freelist")
	}
	for i := range count {
		if err := f.claim(native.Uint64(ids[8*i:]), 1); err != nil {
			return fmt.Errorf("freelist: %w", err)
		}
	}
	return nil
}

// boltPage is a page, including its header. A boltPage is at least pageHeaderSize bytes long.
type boltPage []byte

func (p boltPage) id() uint64       { return native.Uint64(p) }
func (p boltPage) kind() uint16     { return native.Uint16(p[8:]) }
func (p boltPage) count() int       { return int(native.Uint16(p[10:])) }
func (p boltPage) overflow() uint64 { return uint64(native.Uint32(p[12:])) }

// boltElement is a key with a value (in a leaf page) or with a child (in a branch page).
type boltElement struct {
	key   []byte
	value []byte
	flags uint32
	child uint64
}

// elements parses a leaf or branch page, and returns the offset at which its content ends. bbolt
// writes the element headers first, and then all keys and values without gaps.
func (p boltPage) elements(keys keyRange) ([]boltElement, int, error) {
	end := pageHeaderSize + p.count()*elementSize
	if end > len(p) || (p.count() == 0 && (keys.firstKey != nil || p.kind() == branchPage)) {
		return nil, 0, fmt.Errorf("invalid element count %d", p.count())
	}
	elements := make([]boltElement, p.count())
	for i := range elements {
		e, at := &elements[i], pageHeaderSize+i*elementSize
		field := func(n int) int64 { return int64(native.Uint32(p[at+4*n:])) }
		var position, keySize, valueSize int64
		if p.kind() == leafPage {
			e.flags = uint32(field(0))
			position, keySize, valueSize = field(1), field(2), field(3)
		} else {
			position, keySize = field(0), field(1)
			e.child = native.Uint64(p[at+8:])
		}
		if position != int64(end-at) || keySize == 0 || keySize+valueSize > int64(len(p)-end) {
			return nil, 0, fmt.Errorf("element %d has an invalid position or size", i)
		}
		e.key = p[end:][:keySize]
		e.value = p[end:][keySize:][:valueSize]
		end += int(keySize + valueSize)
		if (i == 0 && keys.firstKey != nil && !bytes.Equal(e.key, keys.firstKey)) ||
			(i > 0 && bytes.Compare(e.key, elements[i-1].key) <= 0) ||
			(keys.limit != nil && bytes.Compare(e.key, keys.limit) >= 0) {
			return nil, 0, errors.New("keys are out of order")
		}
	}
	return elements, end, nil
}
