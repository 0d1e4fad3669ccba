package check

import (
	"fmt"

	"github.com/raftlookupd/raftlookupd/e2e/torture/history"
)

// ghosts finds nsqds that stayed listed for too long after their end. A fault may restart that time, because a replica
// that starts or reconnects does not know how long the nsqd was silent.
func ghosts(run *history.Run) []Violation {
	var found []Violation
	for _, g := range run.Ghosts {
		if listed := longestWhile(run, g.Ended, g.Seen, func(near []history.Fault) bool {
			return len(near) == 0
		}); listed > g.Bound {
			found = append(found, Violation{"i7", g.Seen,
				fmt.Sprintf("%s lists %s %.1f s after its end, and for %.1f s nothing was broken; %.1f s are allowed",
					g.Replica, g.Nsqd, (g.Seen - g.Ended).Seconds(), listed.Seconds(), g.Bound.Seconds())})
		}
	}
	return found
}

// indexes finds answers that are older than an earlier one of the same replica to the same client, or than the index in
// the request.
func indexes(run *history.Run) []Violation {
	type place struct{ client, replica string }
	last := map[place]uint64{}
	var found []Violation
	for _, o := range run.Operations {
		if o.Answer == nil {
			continue
		}
		if o.AfterIndex > 0 && o.Answer.Exists && o.Answer.Index < o.AfterIndex {
			found = append(found,
				Violation{"i4", o.End, fmt.Sprintf("%s answered index %d of topic %s to a client that named %d",
					o.Replica, o.Answer.Index, o.Topic, o.AfterIndex)})
		}
		at := place{o.Client, o.Replica}
		if o.Answer.Applied < last[at] {
			found = append(found, Violation{"i4", o.End,
				fmt.Sprintf("%s had applied %d, and later %d", o.Replica, last[at], o.Answer.Applied)})
		}
		last[at] = o.Answer.Applied
	}
	return found
}

// misdirections finds drained nsqds in answers of /publishers.
func misdirections(run *history.Run) []Violation {
	var found []Violation
	for _, m := range run.Misdirected {
		found = append(found,
			Violation{"i19", m.Asked, fmt.Sprintf("%s named %s for new messages, which is drained since %.3f s",
				m.Replica, m.Nsqd, m.Drained.Seconds())})
	}
	return found
}
