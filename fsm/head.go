package fsm

import (
	"slices"
	"strings"
)

// Head describes the registry after one log entry, without its topics and producers. It never changes. To get one with
// Registry.Head costs nothing, while State may have to copy what has changed.
type Head struct {
	index       uint64
	format      uint64
	fingerprint Fingerprint
	counts      Counts
	replicas    []Replica // sorted by id; shared between heads, so Last may be outdated unless Lost
	live        []Replica // the current records of the replicas that are not lost, sorted by id
	drained     []Drained // sorted by producer
}

// Counts holds the numbers of the registry's elements.
type Counts struct {
	Topics     int
	Channels   int
	Producers  int
	Sessions   int // without orphans
	Orphans    int
	Tombstones int
}

// roster lets heads share the records of lost replicas, of which there is one for every replica that
// was ever replaced. It is reset whenever a replica is added, lost or found.
type roster struct {
	// all is an immutable copy of the registry's records, or nil after a reset.
	all []Replica
	// live holds the positions of the replicas that are not lost.
	live []int
}

// newHead returns the Head after the last entry.
func (r *Registry) newHead() *Head {
	if r.roster.all == nil {
		r.roster.all = slices.Clone(r.replicas)
		for i, rep := range r.replicas {
			if !rep.Lost {
				r.roster.live = append(r.roster.live, i)
			}
		}
	}
	h := &Head{
		index:       r.index,
		format:      r.format,
		fingerprint: r.sum,
		counts:      r.counts,
		replicas:    r.roster.all,
		live:        make([]Replica, len(r.roster.live)),
		drained:     r.drained,
	}
	for i, at := range r.roster.live {
		h.live[i] = r.replicas[at]
	}
	h.counts.Producers = r.producers.Len()
	return h
}

// Index returns the index of the last entry.
func (h *Head) Index() uint64 { return h.index }

// Format returns the format of log entries that is in force. Entries with a kind of a newer one are refused.
func (h *Head) Format() uint64 { return h.format }

// Fingerprint returns the fingerprint of the whole registry.
func (h *Head) Fingerprint() Fingerprint { return h.fingerprint }

// Counts returns the numbers of the registry's elements.
func (h *Head) Counts() Counts { return h.counts }

// Replicas returns the records of all replicas that were ever in the cluster, sorted by id.
func (h *Head) Replicas() []Replica {
	all := slices.Clone(h.replicas)
	for _, rep := range h.live {
		i, _ := findReplica(all, rep.ID)
		all[i] = rep
	}
	return all
}

// Drained returns the drained nsqds, also those that are not connected, sorted by producer. Do not modify the slice.
func (h *Head) Drained() []Drained { return h.drained }

// Replica returns the record of the replica with that id, or false if there is none.
func (h *Head) Replica(id string) (Replica, bool) {
	if i, live := findReplica(h.live, id); live {
		return h.live[i], true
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
