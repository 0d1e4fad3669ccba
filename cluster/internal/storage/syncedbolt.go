package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// syncedBolt is LogFile. It keeps a bad disk from crashing or freezing the process through bbolt's
// memory map, and reopens the file after a failed write; see "The memory map" in DESIGN.md. It also
// reports each commit to the host, so that a simulated disk can delay or fail it.
type syncedBolt struct {
	host  host.Host
	space *Space
	// file reads LogFile without the map.
	file *os.File
	// ends is replaced by each write that changes it.
	ends atomic.Pointer[logEnds]
	// unreadable is the index of the last entry that failed with ErrUnreadablePage, or 0 once that
	// entry has been read.
	unreadable atomic.Uint64

	// writing serializes writes, and guards failed. It is locked before mu.
	writing sync.Mutex
	// failed is set from a failed write until the store has been reopened.
	failed bool

	// mu is held for reading by a read, and for writing while the fields below change.
	mu sync.RWMutex
	// store is nil after Close, and after reopening has failed with openErr.
	store    *raftboltdb.BoltStore
	openErr  error
	pageSize int64
}

// logEnds is all that an idle replica reads of its log. A leader reads the oldest entry every 10 s,
// for a metric of the library.
type logEnds struct {
	first, last uint64
	oldest      raft.Log
}

// openBolt opens or creates the file at path, which must have passed verification.
func openBolt(h host.Host, path string, space *Space) (*syncedBolt, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	b := &syncedBolt{host: h, space: space, file: file}
	if err := b.open(); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// open replaces the store. raft-boltdb begins with a commit, which makes what it has found durable.
func (b *syncedBolt) open() (err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer catchFaults(&err)()
	_ = b.closeStore() // The file is closed even if that fails.
	logger := &abortingLogger{Logger: &bbolt.DefaultLogger{Logger: log.New(io.Discard, "", 0)}}
	b.store, b.openErr = raftboltdb.New(raftboltdb.Options{
		Path: b.file.Name(),
		BoltOptions: &bbolt.Options{
			Timeout: lockTimeout,
			// The freelist grows large when a burst of entries is compacted, so rebuild it at
			// startup instead of writing it with every commit.
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
			Logger:         logger,
		},
	})
	if b.openErr != nil {
		return b.openErr
	}
	logger.armed = true
	meta, err := readMeta(b.file, math.MaxInt64)
	if err != nil {
		return err
	}
	b.pageSize = meta.pageSize
	// The entries of a failed write may have reached the disk without Raft knowing, and Raft's next
	// write might overwrite only some of them.
	if known := b.ends.Load(); known != nil {
		if err := b.store.DeleteRange(known.last+1, math.MaxUint64); err != nil {
			return err
		}
	}
	return b.readEnds()
}

// reopen opens the store again, unless LogFile has been replaced or cannot be read. bbolt visits every
// page in a goroutine of its own when it opens a file, so reopen first reads them into the page cache.
func (b *syncedBolt) reopen() error {
	held, err := b.file.Stat()
	if err != nil {
		return err
	}
	if named, err := os.Stat(b.file.Name()); err != nil || !os.SameFile(held, named) {
		return cmp.Or(err, errors.New(LogFile+" has been replaced"))
	}
	if _, err := walkBoltFile(b.file, held.Size(), func(string, []byte) error { return nil }); err != nil {
		return err
	}
	b.unreadable.Store(0)
	return b.open()
}

func (b *syncedBolt) readEnds() (err error) {
	var ends logEnds
	if ends.first, err = b.store.FirstIndex(); err == nil && ends.first > 0 {
		ends.last, err = b.store.LastIndex()
		err = cmp.Or(err, b.decode(ends.first, &ends.oldest))
	}
	if err == nil {
		b.ends.Store(&ends)
	}
	return err
}

// transact runs a transaction, after it has read the meta pages with a system call. That fails or
// blocks only its caller, whereas the same read through the map would stop the process.
func (b *syncedBolt) transact(transaction func() error) (err error) {
	if b.store == nil {
		return cmp.Or(b.openErr, os.ErrClosed)
	}
	var acrossBoth [2]byte
	if _, err := b.file.ReadAt(acrossBoth[:], b.pageSize-1); err != nil {
		return fmt.Errorf("read the meta pages: %w", err)
	}
	defer catchFaults(&err)()
	return transaction()
}

func (b *syncedBolt) read(transaction func() error) error {
	if b.space.overdue() {
		return ErrDiskHangs
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.transact(transaction)
}

func (b *syncedBolt) write(transaction func() error) error {
	if b.space.overdue() {
		return ErrDiskHangs
	}
	if err := b.host.BeforeSync(b.file.Name()); err != nil {
		return err
	}
	return b.commit(transaction)
}

// commit runs a transaction that writes. After a failed sync, Linux marks the pages clean, and bbolt
// would reuse pages that the state on disk still needs. Reads remain safe until then.
func (b *syncedBolt) commit(transaction func() error) (err error) {
	b.writing.Lock()
	defer b.writing.Unlock()
	if b.failed {
		err = b.reopen()
	}
	if err == nil {
		err = b.transact(transaction)
	}
	b.failed = err != nil
	return err
}

// FirstIndex implements raft.LogStore.
func (b *syncedBolt) FirstIndex() (uint64, error) { return b.ends.Load().first, nil }

// LastIndex implements raft.LogStore.
func (b *syncedBolt) LastIndex() (uint64, error) { return b.ends.Load().last, nil }

// GetLog implements raft.LogStore.
func (b *syncedBolt) GetLog(index uint64, entry *raft.Log) error {
	switch ends := b.ends.Load(); {
	case index < max(ends.first, 1) || index > ends.last:
		return raft.ErrLogNotFound
	case index == ends.first:
		*entry = ends.oldest
		return nil
	}
	err := b.read(func() error { return b.decode(index, entry) })
	if err == nil {
		b.unreadable.CompareAndSwap(index, 0)
	} else if errors.Is(err, ErrUnreadablePage) {
		b.unreadable.Store(index)
	}
	return err
}

// decode reads an entry from the store. It must be called within transact.
func (b *syncedBolt) decode(index uint64, entry *raft.Log) error {
	err := b.store.GetLog(index, entry)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) ||
		errors.Is(err, bolterrors.ErrDatabaseNotOpen) || errors.Is(err, bolterrors.ErrInvalidMapping) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrCorruptEntry, err) // Only the decoder is left, and its errors have no type.
}

// hasUnreadablePage reports whether the log still holds an entry whose page could not be read. It does
// not read the page again, because a bad sector can take seconds to fail.
func (b *syncedBolt) hasUnreadablePage() bool {
	index, ends := b.unreadable.Load(), b.ends.Load()
	return max(ends.first, 1) <= index && index <= ends.last
}

// canDelete reports whether bbolt finds every entry, intact or not. Otherwise a deletion may fail, and
// so may every write after it, because the file cannot be reopened.
func (b *syncedBolt) canDelete() bool {
	if b.hasUnreadablePage() {
		return false
	}
	ends := b.ends.Load()
	for index := ends.first; index <= ends.last; index++ {
		if err := b.GetLog(index, new(raft.Log)); err != nil && !errors.Is(err, ErrCorruptEntry) {
			return false
		}
	}
	return true
}

// StoreLog implements raft.LogStore.
func (b *syncedBolt) StoreLog(entry *raft.Log) error { return b.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (b *syncedBolt) StoreLogs(entries []*raft.Log) error {
	return b.write(func() error {
		if err := b.store.StoreLogs(entries); err != nil || len(entries) == 0 {
			return err
		}
		ends := *b.ends.Load()
		if ends.first == 0 || entries[0].Index <= ends.last {
			return b.readEnds()
		}
		ends.last = entries[len(entries)-1].Index
		b.ends.Store(&ends)
		return nil
	})
}

// DeleteRange implements raft.LogStore.
func (b *syncedBolt) DeleteRange(first, last uint64) error {
	return b.write(func() error { return cmp.Or(b.store.DeleteRange(first, last), b.readEnds()) })
}

// Get returns the value of a key.
func (b *syncedBolt) Get(key []byte) (value []byte, err error) {
	err = b.read(func() error {
		value, err = b.store.Get(key)
		return err
	})
	return value, err
}

// Set stores the value of a key.
func (b *syncedBolt) Set(key, value []byte) error {
	return b.write(func() error { return b.store.Set(key, value) })
}

// Close waits for the transactions in progress, and closes the file.
func (b *syncedBolt) Close() error {
	b.writing.Lock()
	defer b.writing.Unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.file.Close() // Nothing was written through it.
	return b.closeStore()
}

func (b *syncedBolt) closeStore() error {
	store := b.store
	if b.store = nil; store == nil {
		return nil
	}
	return store.Close()
}

// abortingLogger ends a failed commit with a panic when bbolt logs the error. bbolt's next step would
// be to rebuild its freelist from every page of the map, in a goroutine that catchFaults cannot reach.
type abortingLogger struct {
	bbolt.Logger
	// armed is set once the store is open, because a panic in bbolt.Open would leak the file's lock.
	armed bool
}

// Errorf implements bbolt.Logger.
func (l *abortingLogger) Errorf(_ string, args ...any) {
	for _, arg := range args {
		if err, ok := arg.(error); ok && l.armed {
			panic(err) //nolint:forbidigo // catchFaults recovers it.
		}
	}
}

// catchFaults turns a panic of this goroutine, or a fault on a memory map, into an error in *err. The
// caller must defer the returned function. Apart from abortingLogger, only a bad page makes bbolt panic.
func catchFaults(err *error) func() {
	before := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(before)
		switch cause := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }:
			*err = fmt.Errorf("%w: read the memory map: %w", ErrUnreadablePage, syscall.EIO)
		case runtime.Error:
			*err = fmt.Errorf("%w: %w", ErrUnreadablePage, cause)
		case error:
			*err = cause
		default:
			*err = fmt.Errorf("%w: %v", ErrUnreadablePage, cause)
		}
	}
}
