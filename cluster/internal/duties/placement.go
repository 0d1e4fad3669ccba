package duties

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// SilentTimeouts is after how many Raft timeouts without an answer a voter counts as unreachable.
	SilentTimeouts = 10
	// slowDiskPoll is how often the leader looks whether its disk has become slow.
	slowDiskPoll = 100 * time.Millisecond
	// transferPauseMin and transferPauseMax limit the time between two transfers by watchPlacement. It doubles with
	// each, so that links that come and go do not move leadership for ever.
	transferPauseMin = 10 * time.Second
	transferPauseMax = 10 * time.Minute
)

// bestConnected returns the id of the voter that should lead instead of the leader. That is the one that reaches the
// most voters, and of several the one with the longest log. It has to reach more voters than the leader does, and to be
// at most healthyLag entries behind last, the end of the leader's log. reached has the voters that the leader reaches,
// and answers what they answered. ok is false if there is no such voter.
func bestConnected(
	leader string,
	reached, voters []string,
	answers map[string]reachAnswer,
	last uint64,
) (best string, ok bool) {
	most := countReached(leader, reached, voters)
	var longest uint64
	for _, id := range slices.Sorted(slices.Values(voters)) {
		a, answered := answers[id]
		if id == leader || !answered || !slices.Contains(reached, id) || a.LastIndex+healthyLag < last {
			continue
		}
		if n := countReached(id, a.Reached, voters); n > most || n == most && ok && a.LastIndex > longest {
			best, ok, most, longest = id, true, n, a.LastIndex
		}
	}
	return best, ok
}

// countReached returns how many of the voters the replica with the given id reaches, itself included if it votes.
func countReached(id string, reached, voters []string) (n int) {
	for _, v := range voters {
		if v == id || slices.Contains(reached, v) {
			n++
		}
	}
	return n
}

// transferLimiter decides when watchPlacement may transfer leadership.
type transferLimiter struct {
	minTerm time.Duration // how long this replica has to have been the leader

	term   uint64        // in which this replica is the leader, or 0
	since  time.Time     // when that term began
	choice string        // of the last step, or ""
	moved  time.Time     // the last transfer, or zero
	pause  time.Duration // how long no other may follow that one
}

// step gets the present term, or 0 if this replica is not the leader, and the voter that is better connected, or "". It
// reports whether to transfer leadership to that voter now. For that the choice has to be the same twice in a row.
func (t *transferLimiter) step(now time.Time, term uint64, choice string) bool {
	if term != t.term {
		t.term, t.since, t.choice = term, now, ""
	}
	twice := choice != "" && choice == t.choice
	t.choice = choice
	if !twice || term == 0 || now.Sub(t.since) < t.minTerm || !t.moved.IsZero() && now.Sub(t.moved) < t.pause {
		return false
	}
	switch {
	case t.pause == 0 || now.Sub(t.moved) > 2*transferPauseMax:
		t.pause = transferPauseMin
	default:
		t.pause = min(2*t.pause, transferPauseMax)
	}
	t.moved, t.choice = now, ""
	return true
}

// placementClock decides when watchPlacement looks for a better place.
type placementClock struct {
	looked  time.Time // the last time
	wasSlow bool      // at that time this replica's disk was slow
}

// due reports whether to look now. slow says that this replica's disk is slow, and found that there
// was a choice the last time. silent is after which time a voter counts as unreachable.
//
// With a slow disk the leader looks at once, to see whether there is a choice, and again, to see
// whether that stays the same.
func (c *placementClock) due(now time.Time, silent time.Duration, slow, found bool) bool {
	soon := slow && (!c.wasSlow || found)
	if !soon && now.Sub(c.looked) < silent/3 {
		return false
	}
	c.looked, c.wasSlow = now, slow
	return true
}

// watchPlacement transfers leadership to a voter in a better place, until the context ends: see BetterPlaced.
func (l *Leader) watchPlacement(ctx context.Context) {
	silent := min(SilentTimeouts*l.cfg.RaftTimeout, l.cfg.IsolationTimeout/3)
	limiter := &l.limiter // it remembers the transfers of earlier terms
	limiter.step(time.Now(), l.leadership.Term().Led(), "")
	var clock placementClock
	await.Tick(ctx, slowDiskPoll, func(time.Duration) {
		slow := l.disk.WriteTime() >= storage.SlowWrite
		if !clock.due(time.Now(), silent, slow, limiter.choice != "") {
			return
		}
		choice, why := "", ""
		limiter.minTerm = silent // by then each voter has had the time to answer
		if slow {
			limiter.minTerm = 0
		}
		if time.Since(limiter.since) >= limiter.minTerm {
			choice, why = l.BetterPlaced(ctx, limiter.term, silent)
		}
		if !limiter.step(time.Now(), limiter.term, choice) {
			return
		}
		l.log.Warn("handing leadership over: "+why, "to", l.directory.NameOf(choice))
		ctx, cancel := context.WithTimeout(ctx, l.peers.ScaleTimeout(2*raftnet.Timeout))
		defer cancel()
		var err error
		if slow && !l.transport.Busy(choice) {
			err = standAside(ctx, l.transport, l.leadership.Term(), l.data.ID, choice)
		} else {
			err = l.TransferTo(ctx, choice)
		}
		if err != nil && !errors.Is(err, context.Canceled) { // The end of the term cancels the context.
			l.log.Warn("leadership was not transferred", "error", err)
		}
	})
}

// BetterPlaced returns the id of the voter that should lead instead of this replica, and why, or "".
//
// A voter that the leader does not reach cannot register its nsqds, although another voter may
// reach it. So the voter should lead that reaches most voters. One that is down is reached by none,
// so it does not move leadership. Of voters that reach equally many, a much quicker one should
// lead: see quickest.
//
// A voter with which the leader cannot exchange large packets counts as not reached, and then the
// others must pass probes too.
//
// BetterPlaced asks the other voters only if one of them is not reached for the time silent, or if
// commits are slow. A voter that answers a request instead counts as reached, because one that
// takes a snapshot answers no heartbeats. BetterPlaced blocks for about a second at most.
func (l *Leader) BetterPlaced(ctx context.Context, term uint64, silent time.Duration) (id, why string) {
	others := l.servers.OtherVoters()
	var reached, unheard []string
	for i, last := range l.transport.LastContacts(term, others) {
		if time.Since(last) < silent {
			reached = append(reached, others[i])
		} else {
			unheard = append(unheard, others[i])
		}
	}
	if len(unheard) > 0 {
		reached = slices.AppendSeq(reached, maps.Keys(l.detector.StatsOf(ctx, unheard)))
	}
	responsive, probe := reached, 0
	reached = slices.DeleteFunc(slices.Clone(reached), l.progress.dropsLargePackets)
	if len(reached) < len(responsive) {
		probe = rpc.MinProbe
	}
	mine := l.ownReach(reached)
	if len(reached) == len(others) && mine.commits(others, nil) < storage.SlowWrite {
		return "", ""
	}
	voters := append(others, l.data.ID)
	answers, last := askReach(ctx, l.client, responsive, voters, probe), l.raft.LastIndex()
	maps.DeleteFunc(answers, func(_ string, a reachAnswer) bool { return probe > 0 && !a.Probed })
	if best, ok := bestConnected(l.data.ID, reached, voters, answers, last); ok {
		return best, "another voter reaches voters that this leader does not reach"
	}
	best, ok := quickest(mine, others, answers, last)
	switch {
	case !ok:
		return "", ""
	case probe > 0:
		return best, "large packets are lost between this leader and other voters; check the MTU"
	}
	return best, fmt.Sprintf("the disk or the links of this leader are slow (a write takes %d ms), "+
		"and another voter commits much faster", mine.WriteMS)
}
