package roster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

const (
	// promotionPeriod is how often the leader looks for replicas to promote or demote.
	promotionPeriod = time.Second
	// stableRounds is how many times in a row a non-voter must be found promotable.
	stableRounds = 3
)

// assignVotes promotes the non-voters that keep up with the log, and demotes the voters that were
// restarted as readers. It runs until ctx is canceled.
func (l *Leader) assignVotes(ctx context.Context) {
	var rounds map[string]int
	var lines logging.Repeats
	logFailure := func(id string, err error) {
		if err == nil || ctx.Err() != nil {
			return
		}
		if _, pass := lines.Pass(time.Now(), id); pass {
			l.Log.Warn("cannot change a replica's vote yet", "name", l.Directory.NameOf(id), "error", err)
		}
	}
	await.Tick(ctx, promotionPeriod, func(time.Duration) {
		rounds = l.countPromotable(ctx, rounds)
		for _, id := range slices.Sorted(maps.Keys(rounds)) {
			if rounds[id] >= stableRounds && ctx.Err() == nil {
				logFailure(id, l.promote(ctx, id))
			}
		}
		for id := range l.Servers.Voters() {
			if l.Directory.IsReader(id) && ctx.Err() == nil {
				logFailure(id, l.demote(ctx, id))
			}
		}
	})
}

// countPromotable returns, for each non-voter that could be promoted now, for how many rounds that has
// been so. The argument is the result of the previous round.
func (l *Leader) countPromotable(ctx context.Context, previous map[string]int) map[string]int {
	joining := slices.DeleteFunc(l.Servers.OtherServers(), func(id string) bool {
		return l.Directory.Role(id) != api.RoleJoining
	})
	rounds, newest := make(map[string]int), l.Raft.LastIndex()
	for id, stats := range l.Detector.StatsOf(ctx, joining) {
		// In a short log, the lag is small even if nothing arrives. A new voter enlarges the quorum at
		// once, so it must also have confirmed recently that it is up to date.
		staleness := time.Duration(stats.LastContactMS) * time.Millisecond
		if stats.Assess(newest).KeepsUp() && staleness >= 0 && staleness <= max(2*l.RaftTimeout, time.Second) {
			rounds[id] = previous[id] + 1
		}
	}
	return rounds
}

// promote makes a non-voter a voter, if it responds and a majority of the enlarged set of voters does too.
func (l *Leader) promote(ctx context.Context, id string) error {
	// A canceled probe would make a voter look unresponsive, and get it replaced.
	ctx = context.WithoutCancel(ctx)
	err := l.reconfigure(func() error {
		// Promoting a server that was removed in the meantime would add it back as a dead voter.
		if err := checkNonvoter(l.Servers.All(), id); err != nil {
			return err
		}
		voters := l.Servers.Voters()
		voters[id] = true
		available, err := l.Servers.CheckMajority(ctx, voters)
		if !available[id] {
			return api.Errorf(api.ErrRejected, "replica %s is not responding", l.Directory.NameOf(id))
		}
		if err != nil {
			return err
		}
		return l.makeRoomFor(ctx, id, available)
	}, func() raft.IndexFuture {
		promotion := l.Raft.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, configTimeout)
		// Raft sends the promotion before it counts the new voter, and drops an acknowledgment that
		// arrives in between. The acknowledgment of a later entry makes up for it.
		l.appendCheckpoint()
		return promotion
	})
	if err == nil {
		l.Log.Info("promoted a replica to a voter", "name", l.Directory.NameOf(id), "id", id)
	}
	return err
}

// demote takes the vote from a reader, if a majority of the remaining voters responds. The leader does
// not demote itself, but hands over to a voter that will.
func (l *Leader) demote(ctx context.Context, id string) error {
	if id == l.Data.ID {
		_, err := l.Leadership.Transfer(ctx, "")
		return err
	}
	err := l.reconfigure(func() error { return l.Servers.CheckQuorumWithout(ctx, id) }, func() raft.IndexFuture {
		return l.Raft.DemoteVoter(raft.ServerID(id), 0, configTimeout)
	})
	if err == nil {
		l.Log.Info("demoted a voter that was restarted as a reader", "name", l.Directory.NameOf(id), "id", id)
	}
	return err
}
