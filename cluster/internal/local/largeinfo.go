package local

import (
	"context"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// largeInfo is the size in bytes at which an IDENTIFY counts as large. A real nsqd sends about
// 200 bytes.
const largeInfo = 4 << 10

// maxLargeInfos bounds the total size of the large IDENTIFYs that this replica has accepted.
var maxLargeInfos = platform.MemoryShare(32<<20, 32)

// infoBudget bounds the memory used by large IDENTIFYs. For compatibility with nsqlookupd we accept
// up to 64 KiB each, but every replica keeps that data in memory and in its snapshots for as long
// as the session is listed.
type infoBudget struct {
	mu sync.Mutex
	// used is the number of bytes that are reserved.
	used int
}

// take reserves space for the info and returns the number of bytes reserved. Only a large info
// needs space; for a small one the number is 0. The second result is false if the budget is
// exhausted.
func (b *infoBudget) take(info fsm.ProducerInfo) (int, bool) {
	size := len(fsm.AppendChange(nil, new(fsm.OpenSession(info))))
	if size < largeInfo {
		return 0, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used+size > maxLargeInfos {
		return 0, false
	}
	b.used += size
	return size, true
}

func (b *infoBudget) release(size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= size
}

// releaseInfo returns a session's bytes to the infoBudget once the change that ends the session has
// been applied. If that change may have been a Detach, the bytes are released only after the grace
// period, during which the registry still stores the session. The caller must hold s.mu.
func (s *Session) releaseInfo() {
	size := s.large
	if size == 0 {
		return
	}
	s.large = 0
	if budget := &s.sessions.infos; s.detached || s.sessions.journal.Paused(s.closedAt) {
		time.AfterFunc(s.sessions.cfg.ReplicaGrace, func() { budget.release(size) })
	} else {
		budget.release(size)
	}
}

// awaitLarge blocks until a large IDENTIFY has been applied locally, but only briefly.
// This keeps a client from sending large IDENTIFYs faster than Raft can commit them.
func (s *Session) awaitLarge(number uint64) {
	j := s.sessions.journal
	if s.sessions.unhindered() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(s.sessions.cfg.CommitTimeout, patience))
	defer cancel()
	if j.Wait(ctx, number) != nil {
		j.GiveUp(number)
	}
}
