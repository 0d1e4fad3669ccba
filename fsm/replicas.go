package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// Replica is the registry's record of a replica and of its journal's progress.
type Replica struct {
	ID, Name    string
	Incarnation uint64
	// Last is the number of the last change applied in this incarnation.
	Last uint64
	Lost bool
}

// ErrNotOpen rejects a batch from an unknown incarnation, unless the batch starts with OpenReplica
// as change number 1.
var ErrNotOpen = errors.New("incarnation has not begun: OpenReplica must come first")

// GapError rejects a batch because earlier changes are missing.
type GapError struct{ Expected uint64 }

func (e *GapError) Error() string {
	return fmt.Sprintf("changes are missing: expected number %d", e.Expected)
}

// IncarnationError rejects a batch from an incarnation that a newer one has replaced.
type IncarnationError struct{ Known uint64 }

func (e *IncarnationError) Error() string {
	return fmt.Sprintf("incarnation is not greater than %d, which is known already", e.Known)
}

// applyBatch applies the new changes of a batch and skips the ones that were applied before. It
// rejects a batch that leaves a gap or comes from an old incarnation.
func (r *Registry) applyBatch(h Header, changes []Change) {
	r.outcome.Replica = keep(h.Replica)
	r.outcome.Incarnation = h.Incarnation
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

// acceptBatch validates a batch's position in its journal and returns the number of leading changes
// that were already applied. If the batch opens a new incarnation, acceptBatch starts that
// incarnation.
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

// openReplica starts a new incarnation and orphans the sessions of the previous one. Detached
// sessions are not affected.
//
// In format 1 and later, the grace period of these sessions starts at this entry, even if the
// replica was declared lost earlier. The reason is that an nsqd may be configured with only this
// replica. Such an nsqd could not have reconnected while the replica was down.
func (r *Registry) openReplica(id string, incarnation uint64, name string) {
	i, known := r.findReplica(id)
	if known {
		r.remove(r.hash.replica(r.replicas[i]))
	} else {
		r.replicas = slices.Insert(r.replicas, i, Replica{ID: keep(id)})
	}
	rep := &r.replicas[i]
	before := rep.Incarnation
	rep.Name = keep(name)
	rep.Incarnation = incarnation
	rep.Last = 0
	rep.Lost = false
	r.roster = roster{}
	r.add(r.hash.replica(*rep))
	r.orphan(r.sessionsOf(id, func(s *liveSession) bool {
		return !s.orphan || (!s.detached && s.key.Incarnation == before)
	}))
	r.noteReplica(history.ReplicaStarted, rep)
	r.event(Event{Kind: ReplicaOpened, Replica: rep.ID, Incarnation: incarnation})
}

// orphan turns the sessions into orphans. A session is dropped instead if its nsqd already has a
// live replacement session.
func (r *Registry) orphan(sessions []*liveSession) {
	for _, s := range sessions {
		r.makeOrphan(s, false)
	}
	for _, s := range sessions {
		r.supersede(s.producer)
	}
}

// markFound clears a replica's Lost flag. The replica's remaining sessions become live again,
// unless they are detached.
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

// expireOrphans drops the orphans in the given groups, oldest first. A session that was revived and
// orphaned again belongs to a newer group and is kept. All groups are handled in one pass, because
// there can be as many groups as sessions.
func (r *Registry) expireOrphans(groups []OrphanGroup) {
	due := make(map[OrphanGroup]bool, len(groups))
	for _, g := range groups {
		due[g] = true
	}
	r.expire(r.sessionsWhere(func(s *liveSession) bool { return s.orphan && due[s.group()] }))
}

// raiseFormat switches to a newer entry format. The format never decreases.
func (r *Registry) raiseFormat(format uint64) {
	if format <= r.format {
		return
	}
	// Snapshots in format 0 contain no history, so a replica that has restored one lacks the
	// records up to that point. To keep snapshots identical on all replicas, leave every record
	// from format 0 out of later snapshots too.
	wasFirst := r.format == 0
	r.remove(r.hash.format(r.format))
	r.format = format
	if wasFirst {
		r.notes.from = r.index
		r.guessSpared(nil)
	}
	r.add(r.hash.format(r.format))
	r.event(Event{Kind: FormatRaised, ID: format})
}

// checkpoint compares the local fingerprint at an index with the leader's. It does nothing if the
// local fingerprint has been evicted.
func (r *Registry) checkpoint(index uint64, want Fingerprint) {
	have, err := r.FingerprintAt(index)
	if err == nil && have != want {
		r.event(Event{Kind: Diverged, ID: index, Have: have, Want: want})
	}
}
