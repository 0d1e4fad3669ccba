package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// Replica is the registry's record of a replica and of the last change of its journal.
type Replica struct {
	ID, Name    string
	Incarnation uint64
	Last        uint64 // number of the last change applied in this incarnation
	Lost        bool
}

// ErrNotOpen refuses a batch of an incarnation that has not begun. OpenReplica must come first, as change
// number 1.
var ErrNotOpen = errors.New("incarnation has not begun: OpenReplica must come first")

// GapError refuses a batch because changes before it are missing.
type GapError struct{ Expected uint64 } // number of the first change that is missing

func (e *GapError) Error() string {
	return fmt.Sprintf("changes are missing: expected number %d", e.Expected)
}

// IncarnationError refuses a batch of an incarnation that a newer one has replaced.
type IncarnationError struct{ Known uint64 } // the newest incarnation

func (e *IncarnationError) Error() string {
	return fmt.Sprintf("incarnation is not greater than %d, which is known already", e.Known)
}

// applyBatch applies the new changes of a batch and skips those that it has applied before. It refuses a batch
// that leaves a gap or comes from an earlier incarnation.
func (r *Registry) applyBatch(h Header, changes []Change) {
	r.outcome.Replica, r.outcome.Incarnation = keep(h.Replica), h.Incarnation
	skip, err := r.acceptBatch(h, changes)
	if err != nil {
		r.outcome.Err = err
		return
	}
	i, _ := r.findReplica(h.Replica)
	before := r.replicas[i]
	rep := &r.replicas[i]
	r.outcome.First = h.First + uint64(skip)
	r.outcome.Last = r.outcome.First - 1
	r.markFound(rep)
	for n := skip; n < len(changes); n++ {
		number := h.First + uint64(n)
		r.record(number, r.applyChange(rep, number, &changes[n]))
		rep.Last = number
	}
	r.remove(r.hash.replica(before))
	r.add(r.hash.replica(*rep))
}

// acceptBatch returns the number of changes at the beginning of a batch that were applied before, or an error
// if the batch is refused. It begins the incarnation if the batch opens one.
func (r *Registry) acceptBatch(h Header, changes []Change) (skip int, err error) {
	for i := range changes {
		if changes[i].Kind == KindOpenReplica && h.First+uint64(i) != 1 {
			return 0, fmt.Errorf("%w: OpenReplica is not the first change", errMalformed)
		}
	}
	i, known := r.findReplica(h.Replica)
	var last uint64
	switch {
	case known && h.Incarnation < r.replicas[i].Incarnation:
		return 0, &IncarnationError{Known: r.replicas[i].Incarnation}
	case known && h.Incarnation == r.replicas[i].Incarnation:
		last = r.replicas[i].Last
	case h.First != 1 || len(changes) == 0 || changes[0].Kind != KindOpenReplica:
		return 0, ErrNotOpen
	default:
		r.openReplica(h.Replica, h.Incarnation, changes[0].Name)
	}
	if h.First == 0 || h.First > last+1 {
		return 0, &GapError{Expected: last + 1}
	}
	return int(min(last+1-h.First, uint64(len(changes)))), nil
}

// record stores the result of a change in the outcome.
func (r *Registry) record(number uint64, err error) {
	o := r.outcome
	o.Last = number
	if err != nil && o.Results == nil {
		o.Results = make([]error, number-o.First, number-o.First+1)
	}
	if o.Results != nil {
		o.Results = append(o.Results, err)
	}
}

// openReplica begins an incarnation. The sessions of the incarnation before become orphans, except detached ones,
// which stay as they are.
//
// From format 1 on they are orphans since this entry, even if the replica had been lost before. An nsqd that knows
// no other replica can reconnect only now.
func (r *Registry) openReplica(id string, incarnation uint64, name string) {
	i, known := r.findReplica(id)
	if known {
		r.remove(r.hash.replica(r.replicas[i]))
	} else {
		r.replicas = slices.Insert(r.replicas, i, Replica{ID: keep(id)})
	}
	rep := &r.replicas[i]
	before := rep.Incarnation
	rep.Name, rep.Incarnation, rep.Last, rep.Lost = keep(name), incarnation, 0, false
	r.roster = roster{}
	r.add(r.hash.replica(*rep))
	r.orphan(r.sessionsOf(id, func(s *liveSession) bool {
		return !s.orphan || !s.detached && s.key.Incarnation == before
	}))
	r.noteReplica(history.ReplicaStarted, rep)
	r.event(Event{Kind: ReplicaOpened, Replica: rep.ID, Incarnation: incarnation})
}

// orphan makes the sessions orphans, and drops those that a live session of the same producer supersedes.
func (r *Registry) orphan(sessions []*liveSession) {
	for _, s := range sessions {
		r.makeOrphan(s, false)
	}
	for _, s := range sessions {
		r.supersede(s.producer)
	}
}

// markFound ends the loss of a replica, if it was lost. Its remaining sessions become live again, except the
// detached ones.
func (r *Registry) markFound(rep *Replica) {
	if !rep.Lost {
		return
	}
	rep.Lost = false
	r.roster = roster{}
	back := r.sessionsOf(rep.ID, func(s *liveSession) bool {
		return s.orphan && !s.detached && s.key.Incarnation == rep.Incarnation
	})
	for _, s := range back {
		r.revive(s)
	}
	for _, s := range back {
		r.supersede(s.producer)
	}
	r.noteReplica(history.ReplicaBack, rep)
	r.event(Event{Kind: ReplicaFound, Replica: rep.ID, Incarnation: rep.Incarnation})
}

func (r *Registry) loseReplica(id string, incarnation uint64) {
	i, known := r.findReplica(id)
	if !known || r.replicas[i].Incarnation != incarnation || r.replicas[i].Lost {
		return
	}
	rep := &r.replicas[i]
	r.remove(r.hash.replica(*rep))
	rep.Lost = true
	r.roster = roster{}
	r.add(r.hash.replica(*rep))
	r.orphan(r.sessionsOf(id, func(s *liveSession) bool { return !s.orphan }))
	r.noteReplica(history.ReplicaLost, rep)
	r.event(Event{Kind: ReplicaLost, Replica: rep.ID, Incarnation: incarnation})
}

func (r *Registry) expireReplica(id string, incarnation uint64) {
	r.expire(r.sessionsOf(id, func(s *liveSession) bool { return s.orphan && s.key.Incarnation <= incarnation }))
}

// expireOrphans drops the orphans of the groups, oldest first. An orphan that was live in between belongs to
// another group by now, and stays. One pass finds all groups, because there may be as many groups as sessions.
func (r *Registry) expireOrphans(groups []OrphanGroup) {
	due := make(map[OrphanGroup]bool, len(groups))
	for _, g := range groups {
		due[g] = true
	}
	r.expire(r.sessionsWhere(func(s *liveSession) bool { return s.orphan && due[s.group()] }))
}

// raiseFormat puts a format in force. The format never falls.
func (r *Registry) raiseFormat(format uint64) {
	if format <= r.format {
		return
	}
	if r.format == 0 { // snapshots of format 0 have no history, so a restarted replica lacks what came before
		r.notes.from = r.index
	}
	r.remove(r.hash.format(r.format))
	r.format = format
	r.add(r.hash.format(r.format))
	r.event(Event{Kind: FormatRaised, ID: format})
}

// checkpoint compares the registry's fingerprint at an index with the leader's. It reports no difference if
// the fingerprint at that index is forgotten.
func (r *Registry) checkpoint(index uint64, want Fingerprint) {
	have, err := r.FingerprintAt(index)
	if err == nil && have != want {
		r.event(Event{Kind: Diverged, ID: index, Have: have, Want: want})
	}
}
