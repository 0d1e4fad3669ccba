package duties

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// progressWatch checks that the leader can actually replicate log entries. Raft checks only
// heartbeats. Heartbeats are small, so they can cross a link that drops log entries, such as an MTU
// black hole.
//
// watchCommits (stall.go) replaces a leader whose entries do not commit. watchLinks (links.go)
// finds the replicas with which the leader cannot exchange large packets.
type progressWatch struct {
	id         string
	raft       *raft.Raft
	transport  *raftnet.Transport
	servers    *servers.Configuration
	leadership *servers.Leadership
	directory  *servers.Directory
	peers      *peers.Table
	client     *rpc.Client
	paused     func(since time.Time) bool
	log        *slog.Logger
	conditions *findings.Conditions

	// stalled is true while the leader has entries to commit and its commit index does not advance.
	stalled atomic.Bool

	mu sync.Mutex
	// links holds the state of the link to each other server, by ID. It is empty unless this replica leads.
	links map[string]*linkState
}

func newProgressWatch(cfg Config) *progressWatch {
	return &progressWatch{
		id:         cfg.Data.ID,
		raft:       cfg.Raft,
		transport:  cfg.Transport,
		servers:    cfg.Servers,
		leadership: cfg.Leadership,
		directory:  cfg.Directory,
		peers:      cfg.Peers,
		client:     cfg.Client,
		paused:     cfg.Paused,
		log:        cfg.Log,
		conditions: cfg.Conditions,
		links:      make(map[string]*linkState),
	}
}

// run watches each term in which this replica leads, until the context is canceled. Unlike the other
// duties, run does not wait for the term's first commit, which may never come.
func (w *progressWatch) run(ctx context.Context) {
	immediately := func(context.Context, *servers.Term) bool { return true }
	lead(ctx, w.leadership, immediately, w.watchCommits, w.watchLinks)
}
