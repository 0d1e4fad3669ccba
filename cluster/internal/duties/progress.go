package duties

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/view"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// progressWatch judges a leader by whether data gets through. Raft judges it by heartbeats, which are
// small enough to pass where entries do not, for example through an MTU black hole.
//
// watchCommits (stall.go) replaces a leader whose entries do not commit. watchLinks (links.go) finds
// the replicas with which the leader cannot exchange large packets.
type progressWatch struct {
	view       *view.View
	conditions *findings.Conditions

	// stalled is true while the leader has entries to commit and its commit index stands still.
	stalled atomic.Bool

	mu sync.Mutex
	// links holds the state of the link to each other server, by id. It is empty unless this replica leads.
	links map[string]*linkState
}

func newProgressWatch(v *view.View, conditions *findings.Conditions) *progressWatch {
	return &progressWatch{
		view:       v,
		conditions: conditions,
		links:      make(map[string]*linkState),
	}
}

// run watches each term in which this replica leads, until the context is canceled. Unlike the other
// duties it does not wait for the term's first commit, which may never come.
func (w *progressWatch) run(ctx context.Context) {
	immediately := func(context.Context, *servers.Term) bool { return true }
	lead(ctx, w.view.Leadership, immediately, w.watchCommits, w.watchLinks)
}
