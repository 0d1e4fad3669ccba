package leadership

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
)

const (
	// writesPerTimeout is the minimum election timeout, as a multiple of the time that it takes to
	// write a vote to disk. An election needs time for two writes: first the candidate's, and then
	// the concurrent writes of the other voters. The rest is a margin for slower disks.
	writesPerTimeout = 4
	// maxBackoff bounds how far failed elections lengthen the timeout. Raft waits for up to twice the
	// timeout before the next attempt, even if the fault has ended meanwhile.
	maxBackoff = 5 * time.Second
	// maxTimeout bounds the election timeout.
	maxTimeout = 10 * time.Second
	// resetAfter is how long a leader must stay in office before the timeout returns to its
	// configured value.
	resetAfter = 3 * time.Second
)

// Timeout lengthens Raft's election timeout while elections keep failing. Raft alone never changes
// the timeout, so no election could succeed if writing a vote took longer than the timeout.
//
// The timeout starts before the candidate writes its own vote. On a slow disk the first election
// therefore fails, but the duration of its vote write shows how much time the next election needs.
type Timeout struct {
	// own is this replica's ID.
	own  string
	log  *slog.Logger
	raft func() *raft.Raft
	// configured is the value of -raft-timeout.
	configured time.Duration

	mu sync.Mutex
	// tries counts the elections that this replica has started since the last stable leader.
	tries int
}

// NewTimeout returns a Timeout. ownID is this replica's ID. The function r returns this replica's
// Raft, or nil while Raft is starting. baseTimeout is the value of -raft-timeout.
func NewTimeout(ownID string, r func() *raft.Raft, baseTimeout time.Duration, log *slog.Logger) *Timeout {
	return &Timeout{own: ownID, log: log, raft: r, configured: baseTimeout}
}

// Voted must be called after each vote is written, with the duration of the write. If this replica
// voted for itself, Voted lengthens the timeout. The call does not block.
func (t *Timeout) Voted(candidate string, took time.Duration) {
	if candidate != t.own {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tries++
	t.set(electionTimeout(t.configured, took, t.tries))
}

// electionTimeout returns the timeout to use after the given number of consecutive elections.
// voteWriteTime is the time that it takes to store a vote.
//
// Only a repeated election doubles the timeout. The first may well succeed, and if it ends in a split
// vote, a prompt second attempt is the cure.
func electionTimeout(configured, voteWriteTime time.Duration, tries int) time.Duration {
	if voteWriteTime > maxTimeout { // That was a hang, which says nothing about the next write.
		voteWriteTime = 0
	}
	timeout := max(configured, writesPerTimeout*voteWriteTime)
	for ; tries > 1 && timeout < maxBackoff; tries-- {
		timeout = min(2*timeout, maxBackoff)
	}
	return max(configured, min(timeout, maxTimeout))
}

// set changes Raft's election timeout. It does nothing while Raft starts.
func (t *Timeout) set(timeout time.Duration) {
	server := t.raft()
	if server == nil {
		return
	}
	cfg := server.ReloadableConfig()
	cfg.ElectionTimeout = timeout
	if err := server.ReloadConfig(cfg); err != nil {
		t.log.Warn("cannot change the election timeout", "to", timeout, "error", err)
	}
}

// Run restores the configured timeout whenever a leader proves stable. It returns when ctx is
// canceled.
func (t *Timeout) Run(ctx context.Context, of *servers.Leadership) error {
	for {
		term, ok := of.Await(ctx, (*servers.Term).HasLeader)
		if !ok {
			return nil
		}
		if term.Lasts(ctx, resetAfter) {
			t.reset()
		}
		select {
		case <-term.Ended:
		case <-ctx.Done():
		}
	}
}

func (t *Timeout) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.tries > 0 {
		t.tries = 0
		t.set(t.configured)
	}
}
