package duties

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// These times grow with -raft-timeout: see peers.Table.ScaleTimeout.
const (
	// stallCheck is how often the leader looks at its commit index.
	stallCheck = 250 * time.Millisecond
	// stallRound is the interval between searches for a successor during a stall. The first round
	// only takes measurements, and the next two must pick the same successor, so a leader hands
	// over leadership after three rounds at the earliest.
	stallRound = time.Second
	// stallReported is how long a stall must last before it is reported as a finding.
	stallReported = 10 * time.Second
	// abstention is how long a stalled leader refrains from starting an election after it has
	// handed over leadership. The former leader has the longest log. Without this pause it would be
	// reelected if the successor's first attempt failed.
	abstention = 5 * time.Second
)

// stallClock measures how long a leader has had entries to commit without committing any.
type stallClock struct {
	committed uint64
	pending   bool
	lasted    time.Duration
}

// advance returns how long the stall has lasted. The committed and last arguments are the leader's
// commit index and last log index. The step argument is the time since the previous call.
func (c *stallClock) advance(committed, last uint64, step time.Duration) time.Duration {
	if c.pending && committed == c.committed {
		c.lasted += step
	} else {
		c.lasted = 0
	}
	c.committed = committed
	c.pending = last > committed
	return c.lasted
}

// stall is the state of the search for a successor during one stall.
type stall struct {
	rounds int
	// choice is the successor that the previous round found, or "" if it found none.
	choice string
	// delivered holds the value of raftnet.Transport.Delivered for each voter at the last
	// measurement.
	delivered map[string]int64
	measured  time.Time
}

// watchCommits hands over leadership if this leader's entries do not commit and another voter
// proves that it would make a better leader. watchCommits runs until the context is canceled.
func (w *progressWatch) watchCommits(ctx context.Context) {
	defer w.stalled.Store(false)
	defer w.conditions.Clear(findings.ReplicationStalled, "")
	var clock stallClock
	var current stall
	scale := w.peers.ScaleTimeout
	await.Tick(ctx, stallCheck, func(step time.Duration) {
		committed := w.raft.CommitIndex()
		lasted := clock.advance(committed, w.raft.LastIndex(), step)
		w.stalled.Store(lasted > 0)
		if lasted == 0 {
			current = stall{}
			w.conditions.Clear(findings.ReplicationStalled, "")
			return
		}
		if lasted < time.Duration(current.rounds+1)*scale(stallRound) {
			return
		}
		current.rounds++
		rate := w.measureRate(&current)
		if current.rounds == 1 {
			return
		}
		choice, diskFull := w.findSuccessor(ctx, rate, lasted)
		if w.raft.CommitIndex() != committed {
			return
		}
		// A full disk is reported as a separate finding.
		if lasted >= scale(stallReported) && !diskFull {
			w.conditions.Set(stallCondition(lasted))
		}
		if choice == "" || choice != current.choice {
			current.choice = choice
			return
		}
		current.choice = ""
		w.log.Warn("handing leadership over: entries do not commit although heartbeats arrive; check the MTU",
			"to", w.directory.NameOf(choice), "for", lasted.Round(stallCheck))
		if err := w.stepAside(ctx, choice); err != nil {
			w.log.Warn("leadership was not transferred", "error", err)
		}
	})
}

// measureRate returns how many bytes per second this leader has delivered to the voters since the
// previous call. Requests that a voter receives and rejects do not count.
func (w *progressWatch) measureRate(s *stall) int {
	delivered := make(map[string]int64)
	var sum int64
	for _, id := range w.servers.OtherVoters() {
		delivered[id] = w.transport.Delivered(id)
		if err := w.transport.LastError(id); err == nil || raftnet.IsTimeout(err) {
			sum += max(0, delivered[id]-s.delivered[id])
		}
	}
	rate := float64(sum) / max(time.Since(s.measured), stallCheck).Seconds()
	s.delivered = delivered
	s.measured = time.Now()
	return int(rate)
}

// findSuccessor returns the voter that should replace this stalled leader, or "" if there is none.
// It also reports whether a voter's disk is full.
//
// To qualify, a voter must be much faster than this leader: within reachTimeout, it must send a
// probe as large as all the data that this leader delivers in one second. Leadership therefore does
// not move when all links are equally slow or broken, or when all replicas are overloaded.
func (w *progressWatch) findSuccessor(ctx context.Context, rate int, lasted time.Duration) (id string, diskFull bool) {
	if rate > rpc.MaxProbe {
		return "", false
	}
	others := w.servers.OtherVoters()
	answers := askReach(ctx, w.client, others, others, max(rate, rpc.MinProbe))
	for _, a := range answers {
		diskFull = diskFull || a.DiskFull
	}
	// While this leader still delivers some data, consider only voters that have run the probe. A
	// voter on release 0.3.0 does not run the probe, and so cannot prove that it is faster.
	if rate > rpc.MinProbe {
		maps.DeleteFunc(answers, func(_ string, a reachAnswer) bool { return !a.Probed })
	}
	if able := ableToLead(others, answers, lasted/minSpeedup); len(able) > 0 {
		return able[0], diskFull
	}
	return "", diskFull
}

// ableToLead returns the voters that could win an election and then commit an entry within the
// given time limit. The current leader does not count as a supporter: its log is longer, so it
// would not vote for any of them. The others argument holds all voters except the leader.
//
// The result is sorted so that the shortest log comes first. A long log is a bad sign here. If a
// voter kept up with the leader while the majority fell behind, that voter is probably on the
// leader's side of the network fault.
func ableToLead(others []string, answers map[string]reachAnswer, limit time.Duration) []string {
	var able []string
	for _, id := range slices.Sorted(slices.Values(others)) {
		candidate, answered := answers[id]
		if !answered || candidate.DiskFull {
			continue
		}
		// supporters has one element for each voter other than the candidate. An empty ID stands
		// for a voter that does not respond.
		supporters := make([]string, len(others))
		for i, other := range others {
			if a, ok := answers[other]; ok && other != id && !a.DiskFull && a.compareLog(candidate) <= 0 {
				supporters[i] = other
			}
		}
		if candidate.commits(supporters, answers) < limit {
			able = append(able, id)
		}
	}
	slices.SortStableFunc(able, func(a, b string) int { return answers[a].compareLog(answers[b]) })
	return able
}

// successorOnRequest picks the successor when an operator asks a stalled leader to transfer
// leadership. It returns targetID, or the best candidate if targetID is empty. The ok result is
// false if this leader is not stalled, or if that voter could not win an election.
func (w *progressWatch) successorOnRequest(ctx context.Context, targetID string) (id string, ok bool) {
	others := w.servers.OtherVoters()
	failing := func(id string) bool { return w.transport.LastError(id) != nil }
	if !w.stalled.Load() || !slices.ContainsFunc(others, failing) {
		return "", false
	}
	for _, id := range ableToLead(others, askReach(ctx, w.client, others, others, rpc.MinProbe), never) {
		if targetID == "" || targetID == id {
			return id, true
		}
	}
	return "", false
}

// stepAside hands leadership to a voter that lacks this leader's newest entries. No change is lost,
// because those entries are uncommitted and the journals that proposed them will resend them.
func (w *progressWatch) stepAside(ctx context.Context, to string) error {
	scale := w.peers.ScaleTimeout
	w.transport.Abstain(scale(abstention))
	ctx, cancel := context.WithTimeout(ctx, scale(2*raftnet.Timeout))
	defer cancel()
	if err := standAside(ctx, w.transport, w.leadership.Term(), w.id, to); err != nil {
		return err
	}
	w.conditions.SetFor(steppedAsideCondition, steppedAsideReported)
	return nil
}

// steppedAsideReported is how long the old leader reports steppedAsideCondition. If a link is still
// broken after that time, the new leader will have started to report the link.
const steppedAsideReported = 30 * time.Second

var steppedAsideCondition = findings.Condition{
	Kind:     findings.ReplicationStalled,
	Severity: api.Warning,
	Subject:  "stepped aside",
	What:     findings.Replica + " gave up leadership: its heartbeats arrived, but its log entries did not",
	Why:      "changes were delayed until another voter took over",
	Do:       checkLinksAdvice,
}

const checkLinksAdvice = "check the MTU and the bandwidth between " + findings.Replica + " and the other replicas; " +
	"to see the MTU, run this on " + findings.Replica + ": `ip link`"

// stallCondition describes a stall that no other voter can resolve.
func stallCondition(lasted time.Duration) findings.Condition {
	return findings.Condition{
		Kind:     findings.ReplicationStalled,
		Severity: api.Problem,
		What: fmt.Sprintf("replication is stalled: the leader %s has committed nothing for %s",
			findings.Replica, lasted.Round(time.Second)),
		Why: "the leader's heartbeats reach the followers, but its log entries do not; " +
			"no other voter is better connected, so a new leader would not help",
		Do: checkLinksAdvice,
	}
}
