package storage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// AnchoredLog keeps the log free of holes, and serves a placeholder (the anchor) for the last entry
// of the newest snapshot.
//
// This works around issue 697 of hashicorp/raft. The library keeps no log entry for the end of an
// installed snapshot. Suppose that a follower has entries after the snapshot, and that a new leader
// lacks them. The leader then probes the snapshot's last entry. The library knows the term of that
// entry only while no other entry follows it (raft.go, appendEntries). The follower therefore
// rejects the probe and is sent the snapshot again, in an endless loop.
// TestPlainFollowerLoopsOnSnapshots in the librarybugs package reproduces the bug.
type AnchoredLog struct {
	raft.LogStore
	// Newest returns the last entry of the newest complete, durable snapshot.
	Newest func() Entry
}

// anchorMark is the Extensions value that identifies an anchor.
const anchorMark = "anchor"

// HasAnchor reports whether any of the entries is an anchor. An anchor has no content and must
// never be replicated.
func HasAnchor(entries []*raft.Log) bool {
	return slices.ContainsFunc(entries, func(l *raft.Log) bool { return string(l.Extensions) == anchorMark })
}

// GetLog implements raft.LogStore. For the last entry of the newest snapshot it returns an anchor,
// which has a term but no content. An anchor must never be replicated. Before a leader sends an
// entry, it reads the preceding one, and that read normally fails for an anchor. But if the log is
// compacted just after that read, the leader does get an anchor, so the transport also checks
// HasAnchor.
func (l *AnchoredLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	anchor := l.Newest()
	// Entry 1 never gets an anchor, because a leader sends it without reading a predecessor.
	if anchor.Index != index || index <= 1 {
		return err
	}
	if first, e := l.FirstIndex(); e != nil || first > 0 && first <= index {
		return err
	}
	*entry = raft.Log{Index: index, Term: anchor.Term, Type: raft.LogNoop, Extensions: []byte(anchorMark)}
	return nil
}

// LastIndex implements raft.LogStore. While the log is empty, the result is the last index of the
// newest snapshot. The library subtracts the snapshot's index from this value (snapshot.go,
// shouldSnapshot), and an underflow would make the library take a snapshot at every interval.
func (l *AnchoredLog) LastIndex() (uint64, error) {
	last, err := l.LogStore.LastIndex()
	if err != nil || last > 0 {
		return last, err
	}
	if end := l.Newest().Index; end > 1 {
		return end, nil
	}
	return 0, nil
}

// StoreLogs implements raft.LogStore. New entries may leave a hole in the log only if the snapshot
// covers that hole. In that case the new entries replace the whole log. Any other hole is an error.
// A crash during the replacement leaves the snapshot and an empty log.
func (l *AnchoredLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	last, err := l.LogStore.LastIndex()
	if err != nil {
		return err
	}
	if next := logs[0].Index; next > last+1 {
		if covered := l.Newest().Index; covered < next-1 {
			return fmt.Errorf("entry %d does not follow: the log ends at %d, the newest snapshot at %d",
				next, last, covered)
		}
		if err := l.deleteTo(last); err != nil {
			return err
		}
	}
	return l.LogStore.StoreLogs(logs)
}

// StoreLog implements raft.LogStore.
func (l *AnchoredLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *AnchoredLog) deleteTo(last uint64) error { return DeleteTo(l.LogStore, last) }

// DeleteTo deletes all entries of a log up to and including the given index.
func DeleteTo(log raft.LogStore, last uint64) error {
	first, err := log.FirstIndex()
	if err != nil || first == 0 || first > last {
		return err
	}
	return log.DeleteRange(first, last)
}
