package journal

import (
	"context"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// largeInfo is the size in bytes from which on an IDENTIFY counts as large. That of an nsqd has about 200.
	largeInfo = 4 << 10
	// maxLargeInfos bounds the bytes of all large IDENTIFYs of this replica.
	maxLargeInfos = 32 << 20
)

// infoBudget bounds the memory that large IDENTIFYs take. nsqlookupd accepts up to 64 KiB, so this
// replica does too. But each replica keeps them in memory and in its snapshots while the session is
// listed.
type infoBudget struct {
	mu   sync.Mutex
	used int // bytes
}

// take reserves the bytes of an info and returns their number, which is 0 unless it is large. It returns false when the
// budget is used up.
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

// release returns bytes to the budget.
func (b *infoBudget) release(size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= size
}

// releaseInfo returns the bytes of a session to the budget when its end is applied. If its end was or may have been
// sent as Detach, it waits for the grace, because the registry lists the session until then. The caller holds the lock.
func (s *Session) releaseInfo() {
	size := s.large
	if !s.closed || s.unapplied > 0 || size == 0 {
		return
	}
	s.large = 0
	if budget := &s.sessions.infos; s.detached || time.Since(s.closedAt) > CloseAge/2 {
		time.AfterFunc(s.sessions.cfg.ReplicaGrace, func() { budget.release(size) })
	} else {
		budget.release(size)
	}
}

// awaitLarge blocks until a large IDENTIFY is applied here, or for the commit timeout. So a client
// cannot send them faster than the log takes them.
func (s *Session) awaitLarge(number uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), s.sessions.cfg.CommitTimeout)
	defer cancel()
	_ = s.sessions.journal.Wait(ctx, number)
}
