package storage

import (
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// snapshotBytes and trailingBytes are the defaults of LogLimits.
	snapshotBytes = 32 << 20
	trailingBytes = 32 << 20
	// recentBytes bounds the newest entries that are kept in memory. Followers that are up to date, and the state
	// machine, read theirs from there.
	recentBytes = 8 << 20
	// maxRecent bounds the number of those entries: four times what one AppendEntries may carry.
	maxRecent = 1024
	// entryOverhead is what an entry takes besides its data, in bytes.
	entryOverhead = 64
)

// LogLimits bound the size of the log, in bytes.
type LogLimits struct {
	Snapshot int // a snapshot is due when the entries behind the newest one have more bytes than this
	Trailing int // bytes of the newest entries that remain when a snapshot covers them
}

// CountedLog counts the bytes of a log, and keeps the newest entries in memory.
//
// hashicorp/raft counts entries only, to decide when a snapshot is due and how many entries stay behind it
// (snapshot.go). An entry may have half a MiB, so the log could grow to 10 GiB. The owner of the log receives from
// Grown instead, and takes a snapshot or removes covered entries before the library does.
type CountedLog struct {
	raft.LogStore
	Limits LogLimits     // may be changed before Raft starts
	Grown  chan struct{} // receives a value when the log has more bytes than both limits together

	mu     sync.RWMutex
	sizes  EntrySizes
	recent []*raft.Log // the newest entries, in order
	held   int         // bytes of recent
}

// newCountedLog returns a CountedLog over the log below, whose entries have the given sizes.
func newCountedLog(below raft.LogStore, sizes EntrySizes) *CountedLog {
	return &CountedLog{
		LogStore: below,
		Limits:   LogLimits{snapshotBytes, trailingBytes},
		Grown:    make(chan struct{}, 1),
		sizes:    sizes,
	}
}

// EntrySize returns the bytes that an entry counts for.
func EntrySize(l *raft.Log) int { return len(l.Data) + len(l.Extensions) + entryOverhead }

// Sizes returns the sizes of the entries. They must not be read while the log is written to.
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
		c.held += EntrySize(entry)
	}
	for len(c.recent) > 1 && (c.held > recentBytes || len(c.recent) > maxRecent) {
		c.held -= EntrySize(c.recent[0])
		c.recent[0] = nil
		c.recent = c.recent[1:]
	}
	if c.sizes.Total > c.Limits.Snapshot+c.Limits.Trailing {
		select {
		case c.Grown <- struct{}{}:
		default:
		}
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

// forget drops the entries in memory. The caller holds the lock.
func (c *CountedLog) forget() { c.recent, c.held = nil, 0 }

// Excess compares the log with its limits. snapshot is the index at which the newest snapshot ends. due reports whether
// the next one is due. upTo is the index up to which covered entries should be removed, 0 for none.
func (c *CountedLog) Excess(snapshot uint64) (due bool, upTo uint64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.sizes.after(snapshot) > c.Limits.Snapshot, min(snapshot, c.sizes.beyond(c.Limits.Trailing))
}
