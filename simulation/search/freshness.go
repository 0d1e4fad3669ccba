package search

import (
	"net/http"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	// leaseTime is the most by which a response may understate its age, or a read at the level "leader" may be
	// stale. See docs/reads.md.
	leaseTime = 300 * time.Millisecond
	// strictPause bounds the pause between two linearizable reads at one replica.
	strictPause = time.Second
)

// readLinearizably keeps sending linearizable reads to a node, for as long as the node exists. A read waits for a
// leader, so one of them usually meets a new leader before its first commit.
func (g *group) readLinearizably(n *node) {
	r := g.random("linearizable reads at " + n.Name())
	for !n.retired {
		o := history.Operation{Action: history.Lookup, Topic: steadyTopic, Level: "linearizable"}
		if n.Running() && !g.isQuiet() {
			g.perform(g.ctx, n, &o)
		}
		g.sleep(time.Duration(r.Int64N(int64(strictPause))))
	}
}

// checkFreshness checks that the response to a read that began at the given time includes every entry that its
// level or its age claims. Unlike the history checks, it needs no conflicting write to the same topic. It may be
// called from any goroutine in the bubble.
func (g *group) checkFreshness(n *node, began time.Time, header http.Header) {
	index, err := strconv.ParseUint(header.Get("X-Raftlookup-Applied-Index"), 10, 64)
	if err != nil || header.Get("X-Raftlookup-Overlay") != "" {
		return
	}
	level, age := header.Get("X-Raftlookup-Consistency"), header.Get("X-Raftlookup-Last-Contact")
	asOf := began
	switch level {
	case "linearizable":
	case "leader":
		asOf = began.Add(-leaseTime)
	default:
		milliseconds, err := strconv.Atoi(age)
		if err != nil || milliseconds < 0 {
			return
		}
		asOf = began.Add(-time.Duration(milliseconds)*time.Millisecond - leaseTime)
	}
	if want, known := g.ledger.lastAppliedBefore(header.Get("X-Raftlookup-Cluster"), asOf); known {
		g.assert(checkFreshness, index >= want.index,
			"a %s read at %s began at %s and got index %d with an age of %s ms, but entry %d was applied at %s",
			level, n, g.clock(began), index, age, want.index, g.clock(want.at))
	}
}
