package fsm

import (
	"slices"
	"strings"
)

// Head is an immutable summary of the registry after one log entry, without topics and producers.
// Registry.Head is a single atomic load, whereas Registry.State may have to copy recent changes.
type Head struct {
	index       uint64
	format      uint64
	fingerprint Fingerprint
	counts      Counts
	ephemeral   int
	// sessionsModified is the result of SessionsModified.
	sessionsModified uint64
	// holderBytes is the part of the Footprint that records which nsqds hold which names.
	holderBytes int64
	// budget is the argument of Registry.SetBudget, or 0.
	budget int64
	// replicas holds the record of every replica, sorted by ID. Consecutive Heads share this slice,
	// so Replica.Last may be out of date unless the replica is lost. For the other replicas, use
	// liveReplicas.
	replicas []Replica
	// liveReplicas holds the up-to-date records of the replicas that are not lost, sorted by ID.
	liveReplicas []Replica
	// drained is sorted by producer.
	drained       []Drained
	pauses        []Pause
	declarations  int
	factsModified uint64
}

// Counts holds the number of elements of each type in the registry.
type Counts struct {
	Topics    int
	Channels  int
	Producers int
	// Sessions does not count orphans.
	Sessions   int
	Orphans    int
	Tombstones int
}

// roster lets consecutive Heads share the records of lost replicas, which accumulate as replicas
// are replaced. The roster is reset whenever a replica is added, becomes lost or comes back.
type roster struct {
	// snapshot is an immutable copy of the registry's records, or nil after a reset.
	snapshot []Replica
	// livePositions holds the positions of the replicas that are not lost.
	livePositions []int
}

// newHead returns the Head after the last entry.
func (r *Registry) newHead() *Head {
	if r.roster.snapshot == nil {
		r.roster.snapshot = slices.Clone(r.replicas)
		for i, rep := range r.replicas {
			if !rep.Lost {
				r.roster.livePositions = append(r.roster.livePositions, i)
			}
		}
	}
	h := &Head{
		index:            r.index,
		format:           r.format,
		fingerprint:      r.sum,
		counts:           r.counts,
		ephemeral:        r.ephemeral,
		sessionsModified: r.sessionsModified,
		holderBytes:      r.holderBytes,
		budget:           r.budget.Load(),
		replicas:         r.roster.snapshot,
		liveReplicas:     make([]Replica, len(r.roster.livePositions)),
		drained:          r.drained,
		pauses:           r.pauses,
		declarations:     r.declarations,
		factsModified:    r.factsModified,
	}
	for i, at := range r.roster.livePositions {
		h.liveReplicas[i] = r.replicas[at]
	}
	h.counts.Producers = r.producers.Len()
	return h
}

// Index returns the index of the last entry.
func (h *Head) Index() uint64 { return h.index }

// SessionsModified returns an index since which State.Sessions has not changed. Replicas can differ in it.
func (h *Head) SessionsModified() uint64 { return h.sessionsModified }

// Format returns the current entry format. Entries that contain a kind from a newer format are
// rejected.
func (h *Head) Format() uint64 { return h.format }

// Fingerprint returns the fingerprint of the whole registry.
func (h *Head) Fingerprint() Fingerprint { return h.fingerprint }

// Counts returns the number of elements of each type.
func (h *Head) Counts() Counts { return h.counts }

// HasEphemeral reports whether any topic or channel is ephemeral. If not, there are no Vacancies.
func (h *Head) HasEphemeral() bool { return h.ephemeral > 0 }

// Replicas returns the records of all current and former replicas, sorted by ID.
func (h *Head) Replicas() []Replica {
	all := slices.Clone(h.replicas)
	for _, rep := range h.liveReplicas {
		i, _ := findReplica(all, rep.ID)
		all[i] = rep
	}
	return all
}

// Drained returns the drained nsqds, connected or not, sorted by producer. The caller must not
// modify the slice.
func (h *Head) Drained() []Drained { return h.drained }

// Replica returns the record of the replica with the given ID, or false if there is none.
func (h *Head) Replica(id string) (Replica, bool) {
	if i, live := findReplica(h.liveReplicas, id); live {
		return h.liveReplicas[i], true
	}
	i, known := findReplica(h.replicas, id)
	if !known {
		return Replica{}, false
	}
	return h.replicas[i], true
}

func findReplica(in []Replica, id string) (int, bool) {
	return slices.BinarySearchFunc(in, id, func(r Replica, id string) int { return strings.Compare(r.ID, id) })
}
