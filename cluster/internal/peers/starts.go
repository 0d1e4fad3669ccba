package peers

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// Verdict is the result of comparing the Hello of a replica with the Record of its id. It tells a
// replica from one on a copy of its data path.
type Verdict int

const (
	SameStart  Verdict = iota // the known start, or one that cannot be compared
	LaterStart                // a newer start of the same history; accepted if the known one has ended
	OlderStart                // an older start than the known one
	// a start that does not descend from the known one: there are two copies of one data path
	CopiedStart
	ShortLog  // its log ends before the last entry that its id has acknowledged
	StillRuns // a newer start, but the known one still answers
)

// Meeting is the result of Table.Meet.
type Meeting struct {
	Refusal string // why the replica is refused, and what to do; "" if it is accepted
	IsNew   bool   // the start that was refused last was another one
	Changed bool   // the book must be saved before the connection is used
	Done    func() // must be called when the caller has acted on the result
}

// Meet accepts or refuses a replica by its Hello, and records the result. It accepts a newer start
// only if the known one does not answer any more. So of two copies of a data path the running one
// stays, and the other ends. answers finds out whether the known start answers, and may block.
func (t *Table) Meet(id string, said Hello, answers func(known Record, said Hello) bool) Meeting {
	known, done := t.beginJudging(id, said.NewestStart())
	m := Meeting{Done: done}
	runs := judge(known, said, true) == StillRuns && answers(known, said)
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.record(id)
	if v := judge(*r, said, runs); v.Refuses() {
		m.Refusal, m.IsNew, r.lastRefused = v.Explain(*r, said), r.lastRefused != said.NewestStart(), said.NewestStart()
		m.Changed = (v == StillRuns || v == CopiedStart) && t.refuse(r, said.NewestStart())
	} else {
		m.Changed = t.learn(r, said)
	}
	return m
}

// Judge compares the Hello of a replica with its record, and returns both the record and the
// result. It records nothing.
func (t *Table) Judge(id string, said Hello) (Record, Verdict) {
	known := t.Get(id)
	known.ID = id
	return known, judge(known, said, false)
}

// judge compares the Hello of a replica with the record of its id. It accepts only the known start
// and those that descend from it. It compares the last index once for each start, because later
// acknowledgements may overtake the Hello. runs says that the known start still answers.
func judge(known Record, said Hello, runs bool) Verdict {
	now := said.NewestStart()
	if now != known.Start && slices.ContainsFunc(known.Refused, said.Includes) {
		return CopiedStart
	}
	if known.Start.Number > 0 && now.Number > 0 {
		nonce, kept := said.Nonce(known.Start.Number)
		switch {
		case now == known.Start:
			return SameStart
		case now.Number < known.Start.Number:
			return OlderStart
		case kept && nonce != known.Start.Nonce:
			return CopiedStart
		case runs: // also when the log is short, because the advice would be to remove the replica
			return StillRuns
		}
	}
	switch {
	case now.Number == 0: // it tells none
		return SameStart
	case said.Last < known.Acked:
		return ShortLog
	case known.Start.Number == 0:
		return SameStart
	}
	return LaterStart
}

// Refuses reports whether the replica is refused. It must end then.
func (j Verdict) Refuses() bool { return j >= OlderStart }

// adviceNewStart tells the operator what to do with the data path of a refused replica. When a new
// replica of the same name joins, the leader removes the former one.
const adviceNewStart = "start it on its newest data path; if that is lost, move this one away and start it with an empty one: " +
	"it joins as a new replica (one of another name: then take the old one out with lookupctl remove); " +
	"when a majority is lost that way, see raftlookupd recover"

// Explain returns one line that says why a replica is refused, and what to do; "" if it is not refused.
func (j Verdict) Explain(known Record, said Hello) string {
	start := said.NewestStart().Number
	who := fmt.Sprintf("replica %s (%.8s…)", said.Name, known.ID)
	switch j {
	case OlderStart:
		return fmt.Sprintf("%s comes with start %d of its data path, but start %d was seen: this is an older copy: %s",
			who, start, known.Start.Number, adviceNewStart)
	case CopiedStart:
		return fmt.Sprintf(
			"%s comes with start %d of its data path, which is not the history of start %d that was seen: "+
				"the data path is a copy, and another was started before: %s", who, start,
			known.Start.Number, adviceNewStart)
	case ShortLog:
		return fmt.Sprintf(
			"the log of %s ends at entry %d, but it has acknowledged entry %d: its data path is an older copy, "+
				"or has lost something: %s", who, said.Last, known.Acked, adviceNewStart)
	case StillRuns:
		return fmt.Sprintf(
			"%s runs already, and answers as start %d of its data path: this is a copy (start %d) at %s: "+
				"stop it, and never copy a data path to a second replica", who, known.Start.Number, start, said.Address)
	}
	return ""
}

// beginJudging returns the record of a replica. It blocks while another connection with a new start
// of that replica is judged, and keeps others out until done is called. So a new start is judged
// once, however many connections it opens. The known start does not wait, because the disk may hang
// while the book is saved, and the replica would seem to be silent.
func (t *Table) beginJudging(id string, now storage.Start) (known Record, done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for {
		known = Record{}
		if r, ok := t.records[id]; ok {
			known = *r
		}
		if now.Number == 0 || now == known.Start {
			return known, func() {}
		}
		if !t.judging[id] {
			break
		}
		t.judged.Wait()
	}
	t.judging[id] = true
	return known, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.judging, id)
		t.judged.Broadcast()
	}
}

// maxRefused bounds Record.Refused. A copy that is restarted descends from its last start, so the newest are enough.
const maxRefused = 8

// refuse records a start as that of a copy, and reports whether that is new. A service manager may
// restart the copy so often that its known starts do not reach back to the original, which may be
// paused just then. The caller holds the lock.
func (t *Table) refuse(known *Record, start storage.Start) bool {
	if slices.Contains(known.Refused, start) {
		return false
	}
	all := append(slices.Clone(known.Refused), start) // copies of the record share the old ones
	known.Refused = all[max(0, len(all)-maxRefused):]
	t.markDirty()
	return true
}

// learn updates a record from an accepted Hello, and reports whether the book must be saved before
// the connection is used. The caller holds the lock.
func (t *Table) learn(known *Record, said Hello) (changed bool) {
	if said.Name == "" {
		return false
	}
	changed = known.putAddress(said.Address)
	before := *known
	known.Replica = said.Replica
	known.ID, known.Gossip, known.Incarnation = before.ID, cmp.Or(said.Gossip, before.Gossip),
		max(said.Incarnation, before.Incarnation)
	if said.Reader != nil {
		known.Reader = *said.Reader
	}
	if start := said.NewestStart(); start.Number > 0 {
		known.Start = start
	}
	known.gossiped.newer = known.gossiped.newer && said.Incarnation < known.Incarnation
	changed = changed || known.Name != before.Name || known.Start != before.Start ||
		known.Incarnation != before.Incarnation
	if changed || known.Replica != before.Replica || known.Reader != before.Reader {
		t.markDirty()
	}
	return changed
}
