package storage

import (
	"errors"
	"fmt"
)

// Entry identifies an entry of the log by its index and term. The zero value stands for none.
type Entry struct{ Index, Term uint64 }

// span describes consecutive entries of one term. First and Last are their indexes, inclusive.
type span struct{ First, Last, Term uint64 }

// appendEntry adds the next entry to spans.
func appendEntry(spans []span, next Entry) []span {
	if n := len(spans); n > 0 && spans[n-1].Last+1 == next.Index && spans[n-1].Term == next.Term {
		spans[n-1].Last = next.Index
		return spans
	}
	return append(spans, span{next.Index, next.Index, next.Term})
}

// LogState describes the log, the term and the newest snapshot of a data path in plain values. Which of them is damaged
// or obsolete is decided on these values alone.
type LogState struct {
	Spans        []span     // the entries of the log, by index
	Snapshot     Entry      // the last entry that the newest snapshot covers
	term         uint64     // the current term
	bootstrapped bool       // the log has had entries, see Phase
	recordedEnd  uint64     // the last index at a clean stop, 0 if not known; see logEndKey
	Sizes        EntrySizes // of the entries behind the last hole
}

// check returns an error that names what is damaged. It accepts each state that Raft or a crash may leave. These are in
// the table "States of a data path" in DESIGN.md.
func (s LogState) check() error {
	last := uint64(0) // everything up to here is in the log or in the snapshot
	if s.Snapshot.Index > 0 {
		last = s.Snapshot.Index
	}
	for i, now := range s.Spans {
		if i > 0 && now.First == s.Spans[i-1].Last+1 && now.Term < s.Spans[i-1].Term {
			return fmt.Errorf("entry %d: its term is %d, after %d", now.First, now.Term, s.Spans[i-1].Term)
		}
		if now.First > last+1 {
			return fmt.Errorf("entries %d to %d are missing, and the newest snapshot ends at %d",
				last+1, now.First-1, s.Snapshot.Index)
		}
		last = max(last, now.Last)
	}
	if s.bootstrapped && last == 0 {
		return errors.New("it has lost all entries")
	}
	if last < s.recordedEnd {
		return fmt.Errorf("it ends at entry %d, but ended at %d when the replica stopped", last, s.recordedEnd)
	}
	if newest := s.newestTerm(); s.term < newest {
		return fmt.Errorf("it has lost its term and votes: the term is %d, but an entry has %d", s.term, newest)
	}
	return nil
}

// Empty reports whether neither the log nor a snapshot has an entry.
func (s LogState) Empty() bool { return len(s.Spans) == 0 && s.Snapshot.Index == 0 }

// newestTerm returns the greatest term of an entry. Raft writes the current term before the first entry of that term.
func (s LogState) newestTerm() uint64 {
	newest := s.Snapshot.Term
	for _, p := range s.Spans {
		newest = max(newest, p.Term)
	}
	return newest
}

// Obsolete returns the index up to which the newest snapshot makes entries of the log useless, 0 for none. s must have
// passed check. Entries above the snapshot are kept if they follow it (Raft paper, figure 13), because this replica may
// have acknowledged them.
func (s LogState) Obsolete() uint64 {
	if len(s.Spans) == 0 || s.Snapshot.Index == 0 {
		return 0
	}
	last := s.Spans[len(s.Spans)-1].Last
	if last < s.Snapshot.Index || s.contradicts() {
		return last
	}
	return s.Gap()
}

// contradicts reports whether the log was written by a deposed leader and does not belong to the newest snapshot, whose
// entries are committed. No entry of such a log was committed at or above the end of the snapshot.
func (s LogState) contradicts() bool {
	for _, p := range s.Spans {
		switch at := s.Snapshot.Index; {
		case p.First <= at && at <= p.Last:
			return p.Term != s.Snapshot.Term
		case p.First > at: // the entry at the end of the snapshot is deleted
			return p.Term < s.Snapshot.Term
		}
	}
	return false
}

// Gap returns the last index of the last hole in the log, 0 if there is none.
func (s LogState) Gap() uint64 {
	for i := len(s.Spans) - 1; i > 0; i-- {
		if s.Spans[i].First > s.Spans[i-1].Last+1 {
			return s.Spans[i].First - 1
		}
	}
	return 0
}
