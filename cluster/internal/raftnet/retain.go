package raftnet

import (
	"sync"

	"github.com/hashicorp/raft"
)

// catchUps tracks the followers that have been sent a snapshot and have not caught up since.
type catchUps struct {
	mu   sync.Mutex
	byID map[raft.ServerID]catchUp
}

// catchUp is the position of a follower in the log of the leader of a term.
type catchUp struct {
	term  uint64
	index uint64
}

// begin records that a follower is being sent a snapshot.
func (c *catchUps) begin(id raft.ServerID, req *raft.InstallSnapshotRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byID == nil {
		c.byID = make(map[raft.ServerID]catchUp)
	}
	c.byID[id] = catchUp{term: req.Term, index: req.LastLogIndex}
}

// advance records that a follower has accepted a request, whose commit index has not been capped.
func (c *catchUps) advance(id raft.ServerID, req *raft.AppendEntriesRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	position, tracked := c.byID[id]
	if !tracked {
		return
	}
	position.index = ackedBy(req)
	c.byID[id] = position
	if position.index == req.LeaderCommitIndex {
		delete(c.byID, id)
	}
}

// deletable returns the index up to which the entries from first to last are not needed. It forgets
// the followers for which valid returns false.
func (c *catchUps) deletable(first, last uint64, valid func(raft.ServerID, uint64) bool) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, position := range c.byID {
		switch {
		case !valid(id, position.term):
			delete(c.byID, id)
		case position.index+1 >= first: // Otherwise it needs another snapshot anyway.
			last = min(last, position.index-1)
		}
	}
	return last
}

// Retaining returns a log for Raft that keeps the entries behind a snapshot until its receiver has
// caught up. On a narrow link the library would compact them while the snapshot is on its way, and
// then send the next snapshot, forever. The limits of storage.CountedLog still bound the log.
func (t *Transport) Retaining(log raft.LogStore) raft.LogStore {
	return &retainingLog{LogStore: log, transport: t}
}

type retainingLog struct {
	raft.LogStore
	transport *Transport
}

// DeleteRange implements raft.LogStore. Entries are retained only while this replica leads, and a
// leader deletes entries only to compact its log.
func (l *retainingLog) DeleteRange(first, last uint64) error {
	upTo := l.transport.catchUps.deletable(first, last, l.transport.stillValid)
	if upTo < last && upTo < first {
		return nil
	}
	return l.LogStore.DeleteRange(first, upTo)
}
