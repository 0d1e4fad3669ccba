package local

import (
	"slices"
	"sync"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// request is an HTTP write that has no result yet.
type request struct {
	fsm.Change
	// arrivalIndex is the registry's index when the request arrived.
	arrivalIndex uint64
}

// requests holds the pending requests, oldest first. It is safe for concurrent use.
type requests struct {
	mu      sync.Mutex
	pending []*request
}

func (all *requests) add(r *request) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.pending = append(all.pending, r)
}

func (all *requests) remove(r *request) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.pending = slices.DeleteFunc(all.pending, func(other *request) bool { return other == r })
}

// arrivalIndexOf returns the arrival index of the oldest request for a change, or 0 if there is none.
func (all *requests) arrivalIndexOf(c fsm.Change) uint64 {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, r := range all.pending {
		if r.Change == c {
			return r.arrivalIndex
		}
	}
	return 0
}

func (all *requests) includeDeletion() bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.ContainsFunc(all.pending, func(r *request) bool {
		_, deletes := DeletionOf(r.Change)
		return deletes
	})
}
