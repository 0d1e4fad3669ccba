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
	// SilentTimeouts is the number of Raft timeouts without a response after which a voter counts
	// as unreachable.
	SilentTimeouts = 10
	// slowDiskPoll is how often the leader checks whether its disk has become slow.
	slowDiskPoll = 100 * time.Millisecond
	// transferPauseMin and transferPauseMax bound the backoff between transfers by watchPlacement.
	// The backoff doubles with each transfer, so that flapping links do not keep moving leadership.
	transferPauseMin = 10 * time.Second
	transferPauseMax = 10 * time.Minute
)

// bestConnected returns the voter that can reach the most voters, provided that it reaches more
// than the leader does. In a tie, the voter with the longest log wins. A candidate must be within
// healthyLag entries of lastIndex, the end of the leader's log. The reached argument lists the
// voters that the leader can reach, and the answers argument holds their responses.
func bestConnected(
	leader string,
	reached, voters []string,
	answers map[string]reachAnswer,
	lastIndex uint64,
) (best string, ok bool) {
	most := countReached(leader, reached, voters)
	var longest uint64
	for _, id := range slices.Sorted(slices.Values(voters)) {
		a, answered := answers[id]
		if id == leader || !answered || !slices.Contains(reached, id) || a.LastIndex+healthyLag < lastIndex {
			continue
		}
		if n := countReached(id, a.Reached, voters); n > most || n == most && ok && a.LastIndex > longest {
			best, ok, most, longest = id, true, n, a.LastIndex
		}
	}
	return best, ok
}

// countReached returns how many voters the replica with the given ID can reach. If that replica is
// a voter, the count includes the replica itself.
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
	// minTerm is how long this replica must have led before it transfers leadership.
	minTerm time.Duration

	// term is the term in which this replica leads, or 0.
	term uint64
	// since is when the current term began.
	since time.Time
	// choice is the successor that the previous call of the step method received, or "" if there
	// was none.
	choice string
	// moved is the time of the last transfer, or zero if there has been none.
	moved time.Time
	// pause is the minimum time between the last transfer and the next.
	pause time.Duration
}

// step reports whether to transfer leadership now. The choice argument is the ID of a voter that
// would make a better leader, or "" if there is none. A transfer requires the same choice in two
// consecutive calls. The term argument is the term in which this replica leads, or 0 if it does not
// lead.
func (t *transferLimiter) step(now time.Time, term uint64, choice string) bool {
	if term != t.term {
		t.term = term
		t.since = now
		t.choice = ""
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
	t.moved = now
	t.choice = ""
	return true
}

// placementClock decides when watchPlacement searches for a voter that would make a better leader.
type placementClock struct {
	// looked is the time of the last search.
	looked time.Time
	// wasSlow is true if this replica's disk was slow at the last search.
	wasSlow bool
}

// due reports whether to search now. The slow argument is true if this replica's disk is slow. The
// found argument is true if the last search found a candidate. silenceLimit is how long a voter
// must be silent to count as unreachable.
//
// When the disk becomes slow, the leader searches immediately. If that search finds a candidate,
// the leader searches again right away to confirm the choice.
func (c *placementClock) due(now time.Time, silenceLimit time.Duration, slow, found bool) bool {
	soon := slow && (!c.wasSlow || found)
	if !soon && now.Sub(c.looked) < silenceLimit/3 {
		return false
	}
	c.looked = now
	c.wasSlow = slow
	return true
}

// watchPlacement transfers leadership whenever BetterPlaced finds a better voter. It runs until ctx
// is canceled.
func (l *Leader) watchPlacement(ctx context.Context) {
	silent := min(SilentTimeouts*l.cfg.RaftTimeout, l.cfg.IsolationTimeout/3)
	// Reuse the limiter, so that its backoff carries over from earlier terms.
	limiter := &l.limiter
	limiter.step(time.Now(), l.leadership.Term().Led(), "")
	var clock placementClock
	await.Tick(ctx, slowDiskPoll, func(time.Duration) {
		slow := l.disk.WriteTime() >= storage.SlowWrite
		if !clock.due(time.Now(), silent, slow, limiter.choice != "") {
			return
		}
		choice, why := "", ""
		limiter.minTerm = silent // Give every voter time to respond first.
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
		// A canceled context only means that the term has ended.
		if err != nil && !errors.Is(err, context.Canceled) {
			l.log.Warn("leadership was not transferred", "error", err)
		}
	})
}

// BetterPlaced returns the ID of a voter that would make a better leader than this replica, and the
// reason. The ID is "" if there is no such voter. The call blocks for about a second at most.
//
// A voter forwards its nsqds' registrations to the leader, so it cannot commit them while it is cut
// off from the leader, even if it can reach the other voters. The voter that reaches the most
// voters should therefore lead. A voter that is down is unreachable for everyone, so it causes no
// transfer. If several voters are equally well connected and one of them commits much faster, that
// voter should lead; see the quickest function.
//
// A voter whose link to the leader drops large packets counts as unreachable. In that case the
// candidates must show, with large probes, that their own links carry large packets.
//
// BetterPlaced queries the other voters only if one of them has been unreachable for silenceLimit,
// or if commits are slow. A voter that responds to an RPC counts as reachable even if it misses
// heartbeats, because it may be installing a snapshot.
func (l *Leader) BetterPlaced(ctx context.Context, term uint64, silenceLimit time.Duration) (id, why string) {
	others := l.servers.OtherVoters()
	var reached, unheard []string
	for i, last := range l.transport.LastContacts(term, others) {
		if time.Since(last) < silenceLimit {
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
		return best, "another voter can reach voters that this leader cannot"
	}
	best, ok := quickest(mine, others, answers, last)
	switch {
	case !ok:
		return "", ""
	case probe > 0:
		return best, "large packets are lost between this leader and other voters; check the MTU"
	}
	return best, fmt.Sprintf("this leader's disk or links are slow (a write takes %d ms), "+
		"and another voter commits much faster", mine.WriteMS)
}
