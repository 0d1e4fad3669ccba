package roster

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// cleanupPeriod is how often to check for dead servers when Config.DeadAfter is 0.
	cleanupPeriod = 500 * time.Millisecond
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

// advance returns the new ages of the servers that are dead now. sinceLast is the time since the
// previous call. Ages grow only if a leader was known for that whole time. Without a leader, this
// replica may be partitioned, in which case all the other servers only appear to be dead.
func (a deadAges) advance(sinceLast time.Duration, hasLeader bool, dead []string) deadAges {
	next := make(deadAges, len(dead))
	for _, id := range dead {
		age, known := a[id]
		if known && hasLeader {
			age += sinceLast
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
// the limit, or "" if there is none. deadIDs lists the servers that are dead now. The first call
// after an election always returns "", because the new leader may not have applied the whole log
// yet.
func (c *deadServerCleanup) step(elapsed, limit time.Duration, hasLeader, isLeader bool, deadIDs []string) string {
	c.ages = c.ages.advance(elapsed, c.hadLeader && hasLeader, deadIDs)
	var oldest string
	if c.wasLeader && isLeader {
		oldest = c.ages.oldest(limit)
	}
	c.hadLeader = hasLeader
	c.wasLeader = isLeader
	return oldest
}

// hasSurplusVoter reports whether the cluster can lose a voter without tolerating fewer failures.
// That is the case if the number of voters is even: four tolerate no more failures than three. With an
// odd number, dead voters stay until they return or are replaced, however many there are.
func (l *Leader) hasSurplusVoter() bool { return l.seats()%2 == 0 }

// CleanUpDeadServers measures how long each server has been dead, and runs until the context is
// canceled. While this replica leads, it also removes a surplus voter that has been dead for
// Config.DeadAfter, and a non-voter that has been dead for nonvoterDeadAfter. A removed replica is
// added again when it comes back.
func (l *Leader) CleanUpDeadServers(ctx context.Context) error {
	period := cleanupPeriod
	if l.DeadAfter > 0 {
		period = await.Period(l.DeadAfter)
	}
	var voters, nonvoters deadServerCleanup
	var servers []string
	await.Tick(ctx, period, func(step time.Duration) {
		dead := l.deadVoters(ctx)
		term := l.Terms.Term()
		if term.HasLeader() && !term.Own {
			before := servers
			servers = l.Servers.OtherServers()
			l.copyTurnover(ctx, term.Leader, !slices.Equal(before, servers))
		}
		if id := voters.step(step, l.DeadAfter, term.HasLeader(), term.Own, dead); id != "" && l.hasSurplusVoter() {
			l.RemoveDeadServer(ctx, id)
		}
		limit := max(nonvoterDeadAfter, l.DeadAfter)
		if id := nonvoters.step(step, limit, term.HasLeader(), term.Own, l.deadNonvoters()); id != "" {
			l.RemoveDeadServer(ctx, id)
		}
	})
	return nil
}

// deadVoters returns the sorted IDs of the dead voters. It probes each voter that is not known to be
// alive.
func (l *Leader) deadVoters(ctx context.Context) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.Servers.Voters())), func(id string) bool {
		return l.Detector.LivenessOf(id).State == peers.Alive || l.Detector.CheckDead(ctx, id) != nil
	})
}

// deadNonvoters returns the IDs of the non-voters that are known to be dead.
func (l *Leader) deadNonvoters() []string {
	voters := l.Servers.Voters()
	return slices.DeleteFunc(l.Servers.OtherServers(), func(id string) bool {
		return voters[id] || l.Detector.LivenessOf(id).State != peers.Dead
	})
}

// RemoveDeadServer removes a server if it is still dead and the cluster can do without it.
func (l *Leader) RemoveDeadServer(ctx context.Context, id string) {
	if err := l.removeServer(id, func() error { return l.checkRemovable(ctx, id) }); err != nil {
		l.Log.Debug("not removing a dead replica yet", "name", l.Directory.NameOf(id), "error", err)
		return
	}
	l.recordRemoval(id, true)
	l.Log.Warn("removed a dead replica; it rejoins if it comes back", "name", l.Directory.NameOf(id), "id", id)
}

// checkRemovable returns nil if the server may be removed. The server must still be dead and a
// member, and the rest must have a quorum. If it is a voter, the cluster must have a surplus.
func (l *Leader) checkRemovable(ctx context.Context, id string) error {
	if err := l.Detector.CheckDead(ctx, id); err != nil {
		return err
	}
	if err := l.Servers.CheckQuorumWithout(ctx, id); err != nil {
		return err
	}
	// Read the configuration after all probes. Raft would accept the removal of a non-member, and a
	// replica that an operator has just removed would then be reported as missing.
	switch server, in := l.Servers.All()[id]; {
	case !in:
		return errNotMember
	case server.Suffrage == raft.Voter && !l.hasSurplusVoter():
		return errNoReplacement
	}
	return nil
}

var (
	errNotMember     = errors.New("it is no longer a member")
	errNoReplacement = errors.New("no other voter has replaced it")
)

// makeRoomFor removes one unresponsive voter, if there is any, before the replica with the given ID
// is promoted. The new voter then replaces the unresponsive one instead of enlarging the quorum, so
// a rolling replacement can stop the next machine as soon as the promotion is done. makeRoomFor
// does nothing if Config.DeadAfter is set, or if the replica has already replaced a namesake.
//
// availableVoters holds the result of CheckMajority. The caller holds l.reconfiguring.
func (l *Leader) makeRoomFor(ctx context.Context, id string, availableVoters map[string]bool) error {
	if l.DeadAfter > 0 || l.inheritsVote(id) {
		return nil
	}
	var oldest string
	var since time.Time
	for _, voter := range slices.Sorted(maps.Keys(l.Servers.Voters())) {
		if availableVoters[voter] {
			continue
		}
		// Probe the voter again, so that a single late response does not get it removed.
		if seen := l.Detector.Probe(ctx, voter); seen.Stats.ID == "" && (oldest == "" || seen.Since.Before(since)) {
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
	l.recordRemoval(oldest, true)
	l.Log.Warn("replaced an unresponsive voter; it rejoins if it comes back",
		"name", l.Directory.NameOf(oldest), "id", oldest, "replacement", l.Directory.NameOf(id))
	return nil
}
