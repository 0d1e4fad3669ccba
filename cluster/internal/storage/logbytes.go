package storage

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// snapshotBytes and trailingBytes are the defaults of LogLimits.
	snapshotBytes = 32 << 20
	trailingBytes = 32 << 20
	// recentBytes bounds the in-memory cache of the newest entries, which serves the state machine
	// and followers that are up to date.
	recentBytes = 512 << 10
	// maxRecent bounds the number of cached entries. The bound is four times the number of entries
	// that one AppendEntries request can carry.
	maxRecent = 1024
	// entryOverhead approximates the bytes that an entry occupies in addition to its data.
	entryOverhead = 64
)

// LogLimits bound the size of the log, in bytes.
type LogLimits struct {
	// Snapshot is how many bytes of entries may accumulate after the newest snapshot before another
	// snapshot is due.
	Snapshot int
	// Trailing is how many bytes of entries are kept in the log even though a snapshot already
	// covers them.
	Trailing int
}

// CountedLog tracks the size of a log in bytes, and caches its newest entries.
//
// hashicorp/raft decides when to snapshot and how much to keep by counting entries (snapshot.go).
// Since an entry can be half a MiB, the log could grow to 10 GiB. The owner of the log therefore
// watches Grown, and takes a snapshot or compacts the log before the library would.
type CountedLog struct {
	raft.LogStore
	// Limits may be changed before Raft starts.
	Limits LogLimits
	// Grown is signaled when the log exceeds the sum of both limits.
	Grown chan struct{}

	mu    sync.RWMutex
	sizes EntrySizes
	// recent caches the newest entries, in index order.
	recent []*raft.Log
	// cachedBytes is the total size of the cached entries.
	cachedBytes int
}

// newCountedLog wraps the given log store. storedSizes describes the entries that the store already
// holds.
func newCountedLog(below raft.LogStore, storedSizes EntrySizes) *CountedLog {
	return &CountedLog{
		LogStore: below,
		Limits:   LogLimits{snapshotBytes, trailingBytes},
		Grown:    make(chan struct{}, 1),
		sizes:    storedSizes,
	}
}

// EntrySize returns the number of bytes that an entry counts for in LogLimits.
func EntrySize(l *raft.Log) int { return len(l.Data) + len(l.Extensions) + entryOverhead }

// Sizes returns the sizes of the entries. The result must not be used while the log is being
// written.
func (c *CountedLog) Sizes() EntrySizes {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.sizes
}

// GetLog implements raft.LogStore.
func (c *CountedLog) GetLog(index uint64, entry *raft.Log) error {
	c.mu.RLock()
	if n := len(c.recent); n > 0 && index >= c.recent[0].Index && index <= c.recent[n-1].Index {
		*entry = *c.recent[index-c.recent[0].Index]
		c.mu.RUnlock()
		return nil
	}
	c.mu.RUnlock()
	return c.LogStore.GetLog(index, entry)
}

// StoreLog implements raft.LogStore.
func (c *CountedLog) StoreLog(entry *raft.Log) error { return c.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (c *CountedLog) StoreLogs(entries []*raft.Log) error {
	if err := c.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, entry := range entries {
		c.sizes.add(entry.Index, EntrySize(entry))
		if n := len(c.recent); n > 0 && entry.Index != c.recent[n-1].Index+1 {
			c.forget()
		}
		c.recent = append(c.recent, entry)
		c.cachedBytes += EntrySize(entry)
	}
	for len(c.recent) > 1 && (c.cachedBytes > recentBytes || len(c.recent) > maxRecent) {
		c.cachedBytes -= EntrySize(c.recent[0])
		c.recent[0] = nil
		c.recent = c.recent[1:]
	}
	if c.sizes.Total > c.Limits.Snapshot+c.Limits.Trailing {
		await.Wake(c.Grown)
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (c *CountedLog) DeleteRange(first, last uint64) error {
	c.mu.Lock()
	if n := len(c.recent); n > 0 && last >= c.recent[0].Index {
		c.forget()
	}
	c.mu.Unlock()
	if err := c.LogStore.DeleteRange(first, last); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sizes.remove(first, last)
	return nil
}

// forget empties the cache. The caller must hold the lock.
func (c *CountedLog) forget() {
	c.recent = nil
	c.cachedBytes = 0
}

// Excess compares the log with its limits, given the last index of the newest snapshot. The first
// result reports whether another snapshot is due. The second is the index up to which the log
// should be compacted, or 0 if no compaction is needed.
func (c *CountedLog) Excess(snapshot uint64) (due bool, upTo uint64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.sizes.sizeAfter(snapshot) > c.Limits.Snapshot, min(snapshot, c.sizes.trimIndex(c.Limits.Trailing))
}
