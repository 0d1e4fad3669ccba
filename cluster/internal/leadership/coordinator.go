package leadership

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/tuning"
)

// Dialer opens a new connection to a replica. *port.Port implements it.
type Dialer interface {
	Dial(ctx context.Context, kind byte, id string) (net.Conn, error)
}

// Config holds the settings and dependencies of a Coordinator, a Succession and an Access.
type Config struct {
	tuning.Settings
	// ID is this replica's ID.
	ID string
	// Paused reports whether this process was suspended at any point since the given time.
	Paused func(since time.Time) bool
	// Fail shuts this replica down with an error. It must not block.
	Fail func(error)

	Raft      *raft.Raft
	Transport *raftnet.Transport
	Disk      *storage.DiskWatch
	Servers   *servers.Configuration
	Terms     *servers.Leadership

	Directory *servers.Directory
	Peers     *peers.Table
	Detector  *peers.FailureDetector
	Dialer    Dialer
	Client    *rpc.Client

	// Conditions receives the faults that only a leader can observe. It may be nil.
	Conditions *diag.Conditions
	Log        *slog.Logger
}

// Coordinator hands this replica's leadership to another voter, on request or when that voter would
// make a better leader. It is safe for concurrent use.
type Coordinator struct {
	Config
	transfers *transferWatch
	// limiter is used only by watchPlacement.
	limiter transferLimiter
	// stalled is true while the leader has entries to commit and its commit index does not advance.
	stalled atomic.Bool

	mu sync.Mutex
	// links holds the state of the link to each other server, by ID. It is empty unless this replica leads.
	links map[string]*linkState
}

// NewCoordinator returns a Coordinator. It starts no goroutines.
func NewCoordinator(cfg Config) *Coordinator {
	return &Coordinator{
		Config: cfg,
		transfers: &transferWatch{
			call:      cfg.Peers.ScaleTimeout(raftnet.Timeout),
			failed:    cfg.Fail,
			writeTime: cfg.Disk.WriteTime,
			election:  func() time.Duration { return cfg.Raft.ReloadableConfig().ElectionTimeout },
		},
		links: make(map[string]*linkState),
	}
}

// Run watches each term in which this replica leads, until ctx is canceled. It does not wait for the
// term's first commit, which may never come: Raft checks only heartbeats, and those are small enough to
// cross a link that drops log entries.
func (c *Coordinator) Run(ctx context.Context) error {
	immediately := func(context.Context, *servers.Term) bool { return true }
	c.Terms.Lead(ctx, immediately, c.watchCommits, c.watchLinks, c.watchPlacement)
	return nil
}

// ObserveProposal must be called with the result of every entry that is proposed on this replica.
func (c *Coordinator) ObserveProposal(err error) { c.transfers.observe(err) }
