package fsm

import (
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// nsqadmin sends a deletion to each replica in turn, and then to the nsqds. If an nsqd registers the
// name in between, the history has several copies of that deletion, and each has removed only a part.

// maxCopyGapSeconds bounds the time between two copies. nsqadmin waits up to 5 s for each replica.
const maxCopyGapSeconds = 10

// earlierCopies returns the copies of a deletion among the records that precede it. It reads them from the
// oldest on, because only the first copy of each deletion is sure to be recorded.
func earlierCopies(deletion history.Record, records []history.Record) (copies []history.Record) {
	for _, r := range records {
		switch {
		case r.Producer != (history.Producer{}): // What nsqds do does not separate two copies.
		case isNextCopy(r, copies):
			copies = append(copies, r)
		default:
			copies = append(copies[:0], r)
		}
	}
	if !isNextCopy(deletion, copies) {
		return nil
	}
	return copies
}

// isNextCopy reports whether r repeats a request at a further replica, or at an nsqd, which then
// unregisters an ephemeral topic.
func isNextCopy(r history.Record, copies []history.Record) bool {
	if len(copies) == 0 {
		return false
	}
	last := copies[len(copies)-1]
	sameReplica := func(c history.Record) bool { return c.Replica == r.Replica }
	return r.Kind == last.Kind && r.Topic == last.Topic && !r.Pruned && !last.Pruned &&
		r.Time.Sub(last.Time).Abs().Seconds() <= maxCopyGapSeconds &&
		(r.Producer != (history.Producer{}) || !slices.ContainsFunc(copies, sameReplica))
}

// merge adds what another copy of the deletion removed.
func (r *Removal) merge(other Removal) {
	r.Partial = r.Partial || other.Partial
	positions := make(map[Name]int, len(r.Names))
	for i, n := range r.Names {
		positions[n.Name] = i
	}
	for _, n := range other.Names {
		if i, isKnown := positions[n.Name]; !isKnown {
			r.Names = append(r.Names, n)
		} else {
			known := &r.Names[i]
			known.Held, known.Declared = known.Held || n.Held, known.Declared || n.Declared
		}
	}
}
