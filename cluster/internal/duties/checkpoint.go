package duties

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// checkpointInterval is how many log entries lie between two checkpoints. The registry remembers its fingerprints for
// longer than that, so that it can compare them.
const checkpointInterval = 1024

// idleCheckpoint is how long the log may go without an entry. The checkpoint that ends that time is
// a write on every replica, so that a disk that has become slow is known before it matters, and one
// that has recovered too.
const idleCheckpoint = 30 * time.Second

// checkpoints commits the registry's fingerprint every checkpointInterval entries, and every
// idleCheckpoint without an entry, until the context ends.
func (l *Leader) checkpoints(ctx context.Context) {
	newest := l.registry.Head().Index()
	clock := checkpointClock{last: newest, newest: newest} // establish has just committed one
	await.Tick(ctx, time.Second, func(step time.Duration) {
		if s := l.registry.Head(); clock.due(s.Index(), step) {
			l.ProposeCommands(fsm.Checkpoint(s.Index(), s.Fingerprint()))
		}
	})
}

// checkpointClock decides when a checkpoint is due.
type checkpointClock struct {
	last   uint64        // index of the last checkpoint
	newest uint64        // index of the registry
	idle   time.Duration // since newest has changed
}

// due reports whether a checkpoint is due at the given index, a time after the last call. If so,
// that index becomes the last one.
func (c *checkpointClock) due(index uint64, step time.Duration) bool {
	if c.idle += step; index != c.newest {
		c.newest, c.idle = index, 0
	}
	if index < c.last+checkpointInterval && c.idle < idleCheckpoint {
		return false
	}
	c.last, c.idle = index, 0
	return true
}
