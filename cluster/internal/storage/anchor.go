package storage

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// AnchoredLog keeps a log without holes, and answers for the entry that the log follows: the last one of a
// snapshot.
//
// It works around issue 697 of hashicorp/raft, which keeps no entry at the end of an installed snapshot. When
// the log has entries behind the snapshot that a new leader lacks, the leader asks for the snapshot's last
// entry. The library knows that entry's term only while nothing follows it (raft.go, appendEntries). So it
// refuses the leader, gets the snapshot once more, and refuses the leader again, for ever.
// TestPlainFollowerLoopsOnSnapshots in package librarybugs shows the issue.
type AnchoredLog struct {
	raft.LogStore
	// Newest returns the last entry of the newest snapshot that is whole and on disk.
	Newest func() Entry
}

// anchorMark marks, in its Extensions, an entry that stands for the last one of a snapshot.
const anchorMark = "anchor"

// HasAnchor reports whether one of the entries only stands for the last one of a snapshot. Such an entry has no
// content, and must not be sent to another replica.
func HasAnchor(entries []*raft.Log) bool {
	return slices.ContainsFunc(entries, func(l *raft.Log) bool { return string(l.Extensions) == anchorMark })
}

// GetLog implements raft.LogStore. For the last entry of the newest snapshot it returns an anchor, which has a
// term but no content. A leader reads an entry only after the one before it, which is not there. But a
// compaction may remove that one in between, so the transport checks with HasAnchor.
func (l *AnchoredLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	anchor := l.Newest()
	if anchor.Index != index || index <= 1 { // the first entry is sent without one before it
		return err
	}
	if first, e := l.FirstIndex(); e != nil || first > 0 && first <= index {
		return err
	}
	*entry = raft.Log{Index: index, Term: anchor.Term, Type: raft.LogNoop, Extensions: []byte(anchorMark)}
	return nil
}

// LastIndex implements raft.LogStore. It returns the end of the newest snapshot while the log is empty, because
// the library subtracts the snapshot's end from it (snapshot.go, shouldSnapshot). Below 0 the library would take
// a snapshot at each interval.
func (l *AnchoredLog) LastIndex() (uint64, error) {
	last, err := l.LogStore.LastIndex()
	if err != nil || last > 0 {
		return last, err
	}
	if end := l.Newest().Index; end > 1 { // GetLog answers for it
		return end, nil
	}
	return 0, nil
}

// StoreLogs implements raft.LogStore. Entries that would leave a hole replace the whole log if a snapshot covers
// the hole, and are refused otherwise. A crash in between leaves an empty log and the snapshot.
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

// DeleteTo deletes the entries of a log up to the index last, inclusive.
func DeleteTo(log raft.LogStore, last uint64) error {
	first, err := log.FirstIndex()
	if err != nil || first == 0 || first > last {
		return err
	}
	return log.DeleteRange(first, last)
}
