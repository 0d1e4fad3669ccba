package duties

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// cleanupPeriod is how often to check for dead servers when Config.DeadAfter is 0.
	cleanupPeriod = 500 * time.Millisecond
	// shrinkAfter is how long the leader waits before it removes two dead voters from a cluster
	// that has more voters than it needs; see deadVoterLimit. The wait is longer than a restart
	// takes, because removing voters that are only restarting would reduce fault tolerance until
	// both have rejoined.
	shrinkAfter = 30 * time.Second
	// nonvoterDeadAfter is how long a dead non-voter (a reader, or a replica that died before its
	// promotion) stays a member. A dead non-voter does not affect the quorum, but it blocks key
	// rotations and format upgrades.
	nonvoterDeadAfter = time.Hour
	// minVoters is the smallest cluster that tolerates a failure.
	minVoters = 3
)

// deadAges maps the ID of each dead server to how long this replica has considered that server
// dead. Every replica tracks these ages, so that a leader change does not reset them.
type deadAges map[string]time.Duration

// advance returns the new ages of the servers that are dead now. The step argument is the time
// since the previous call. Ages grow only if a leader was known for that whole time. Without a
// leader, this replica may be partitioned, in which case all the other servers only appear to be
// dead.
func (a deadAges) advance(step time.Duration, hasLeader bool, dead []string) deadAges {
	next := make(deadAges, len(dead))
	for _, id := range dead {
		age, known := a[id]
		if known && hasLeader {
			age += step
		}
		next[id] = age
	}
	return next
}

// oldest returns the ID of the server that has been dead the longest, or "" if no server has been
// dead for the given limit.
func (a deadAges) oldest(limit time.Duration) string {
	var oldest string
	for id, age := range a {
		if age >= limit && (oldest == "" || age > a[oldest] || age == a[oldest] && id < oldest) {
			oldest = id
		}
	}
	return oldest
}

// deadServerCleanup decides which dead server to remove. The zero value is ready for use.
type deadServerCleanup struct {
	ages deadAges
	// hadLeader is true if a leader was known at the previous step, and wasLeader is true if that
	// leader was this replica.
	hadLeader, wasLeader bool
}

// step advances the ages by the elapsed time. It returns the ID of a server whose age has reached
// the limit, or "" if there is none. The dead argument lists the servers that are dead now. The
// first call after an election always returns "", because the new leader may not have applied the
// whole log yet.
func (c *deadServerCleanup) step(elapsed, limit time.Duration, hasLeader, isLeader bool, dead []string) string {
	c.ages = c.ages.advance(elapsed, c.hadLeader && hasLeader, dead)
	var oldest string
	if c.wasLeader && isLeader {
		oldest = c.ages.oldest(limit)
	}
	c.hadLeader = hasLeader
	c.wasLeader = isLeader
	return oldest
}

// deadVoterLimit returns how long a voter must have been dead before it is removed. The second
// result is false if dead voters must not be removed.
//
// If the number of voters is even, removing one costs nothing: four voters tolerate no more
// failures than three. If the number is odd, removing one would reduce fault tolerance, so the dead
// voter stays until a replacement arrives. The exception is an oversized cluster with two dead
// voters, which happens when several machines are replaced together. Both dead voters are then
// removed.
func (c settings) deadVoterLimit(voters, dead int) (limit time.Duration, removable bool) {
	switch {
	case voters%2 == 0:
		return c.DeadAfter, true
	case c.DeadAfter == 0 && dead >= 2 && voters-2 >= max(minVoters, c.BootstrapExpect):
		return shrinkAfter, true
	}
	return 0, false
}

// CleanUpDeadServers measures how long each server has been dead, and runs until the context is
// canceled. While this replica leads, it also removes a voter that has been dead for longer than
// deadVoterLimit, and a non-voter that has been dead for longer than nonvoterDeadAfter. A removed
// replica is added again when it comes back.
func (l *Leader) CleanUpDeadServers(ctx context.Context) error {
	period := cleanupPeriod
	if l.cfg.DeadAfter > 0 {
		period = await.Period(l.cfg.DeadAfter)
	}
	var voters, nonvoters deadServerCleanup
	await.Tick(ctx, period, func(step time.Duration) {
		dead := l.deadVoters(ctx)
		term := l.leadership.Term()
		limit, removable := l.cfg.deadVoterLimit(len(l.servers.Voters()), len(dead))
		if id := voters.step(step, limit, term.HasLeader(), term.Own, dead); id != "" && removable {
			l.RemoveDeadServer(ctx, id)
		}
		limit = max(nonvoterDeadAfter, l.cfg.DeadAfter)
		if id := nonvoters.step(step, limit, term.HasLeader(), term.Own, l.deadNonvoters()); id != "" {
			l.RemoveDeadServer(ctx, id)
		}
	})
	return nil
}

// deadVoters returns the sorted IDs of the dead voters. It probes each voter that is not known to be
// alive.
func (l *Leader) deadVoters(ctx context.Context) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.servers.Voters())), func(id string) bool {
		return l.detector.LivenessOf(id).State == peers.Alive || l.detector.CheckDead(ctx, id) != nil
	})
}

// deadNonvoters returns the IDs of the non-voters that are known to be dead.
func (l *Leader) deadNonvoters() []string {
	voters := l.servers.Voters()
	return slices.DeleteFunc(l.servers.OtherServers(), func(id string) bool {
		return voters[id] || l.detector.LivenessOf(id).State != peers.Dead
	})
}

// RemoveDeadServer removes a server if it is still dead and the cluster can do without it.
func (l *Leader) RemoveDeadServer(ctx context.Context, id string) {
	err := l.removeServer(id, func() error {
		if err := l.checkRemovable(ctx, id); err != nil {
			return err
		}
		return l.servers.CheckQuorumWithout(ctx, id)
	})
	if err != nil {
		l.log.Debug("not removing a dead replica yet", "name", l.directory.NameOf(id), "error", err)
		return
	}
	l.log.Warn("removed a dead replica; it rejoins if it comes back", "name", l.directory.NameOf(id), "id", id)
}

// checkRemovable returns nil if the server may be removed. The server must still be dead, and if it
// is a voter, deadVoterLimit must allow its removal. Each server is probed at most once.
func (l *Leader) checkRemovable(ctx context.Context, id string) error {
	voters := l.servers.Voters()
	if !voters[id] {
		return l.detector.CheckDead(ctx, id)
	}
	dead := l.deadVoters(ctx)
	if !slices.Contains(dead, id) {
		return peers.ErrNotDead
	}
	if _, removable := l.cfg.deadVoterLimit(len(voters), len(dead)); !removable {
		return errNoReplacement
	}
	return nil
}

var errNoReplacement = errors.New("no other voter has replaced it")

// makeRoomFor removes one unresponsive voter, if there is any, before the replica with the given ID
// is promoted. The new voter then replaces the unresponsive one instead of enlarging the quorum, so
// a rolling replacement can stop the next machine as soon as the promotion is done. makeRoomFor
// does nothing if Config.DeadAfter is set.
//
// The answering argument holds the voters that have just responded. The caller holds
// l.reconfiguring.
func (l *Leader) makeRoomFor(ctx context.Context, id string, answering map[string]bool) error {
	if l.cfg.DeadAfter > 0 {
		return nil
	}
	var oldest string
	var since time.Time
	for _, voter := range slices.Sorted(maps.Keys(l.servers.Voters())) {
		if answering[voter] {
			continue
		}
		// Probe the voter again, so that a single late response does not get it removed.
		if seen := l.detector.Probe(ctx, voter); seen.Stats.ID == "" && (oldest == "" || seen.Since.Before(since)) {
			oldest = voter
			since = seen.Since
		}
	}
	if oldest == "" {
		return nil
	}
	if err := l.removeLocked(oldest); err != nil {
		return err
	}
	l.log.Warn("replaced an unresponsive voter; it rejoins if it comes back",
		"name", l.directory.NameOf(oldest), "id", oldest, "replacement", l.directory.NameOf(id))
	return nil
}
