package elections

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
)

const (
	// writesPerTimeout is how many writes of a vote fit into an election timeout: the candidate's own,
	// those of the others at the same time, and as much again for disks that are slower.
	writesPerTimeout = 4
	// maxTimeout bounds the election timeout.
	maxTimeout = 10 * time.Second
	// resetAfter is how long a leader must last until the timeout is the configured one again.
	resetAfter = 3 * time.Second
)

// Timeout lengthens Raft's election timeout while elections fail. Raft would use the same one each
// time, and a vote that takes longer would always come too late.
//
// The timeout begins before the candidate writes its own vote. So the first election on a slow disk
// fails, and tells how long the next one takes.
type Timeout struct {
	own        string // id of this replica
	log        *slog.Logger
	raft       func() *raft.Raft
	configured time.Duration // -raft-timeout

	mu    sync.Mutex
	tries int // elections of this replica since the last leader that lasted
}

// NewTimeout returns a Timeout for the replica with the id own. r returns its Raft, or nil while that starts, and
// configured is -raft-timeout.
func NewTimeout(own string, r func() *raft.Raft, configured time.Duration, log *slog.Logger) *Timeout {
	return &Timeout{own: own, log: log, raft: r, configured: configured}
}

// Voted lengthens the timeout if this replica has voted for itself. Writing the vote took the time
// given. It does not block.
func (t *Timeout) Voted(candidate string, took time.Duration) {
	if candidate != t.own {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tries++
	t.set(electionTimeout(t.configured, took, t.tries))
}

// electionTimeout returns the timeout after a number of elections that have failed one after
// another. A vote takes the time write.
func electionTimeout(configured, write time.Duration, tries int) time.Duration {
	timeout := max(configured, writesPerTimeout*write)
	for ; tries > 0 && timeout < maxTimeout; tries-- {
		timeout *= 2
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

// Run brings the timeout back to the configured one when a leader lasts, until the context ends.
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
		case <-term.Over:
		case <-ctx.Done():
		}
	}
}

// calm brings the timeout back.
func (t *Timeout) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.tries > 0 {
		t.tries = 0
		t.set(t.configured)
	}
}
