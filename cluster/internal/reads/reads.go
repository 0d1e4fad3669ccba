package reads

import (
	"log/slog"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Raft is the part of *raft.Raft that Reads uses.
type Raft interface {
	CurrentTerm() uint64
	CommitIndex() uint64
}

// Contacts reports when each of the given voters last acknowledged this replica as the leader of a
// term. *raftnet.Transport implements it.
type Contacts interface {
	LastContacts(term uint64, ids []string) []time.Time
}

// Config holds the settings and dependencies of Reads.
type Config struct {
	// ID is this replica's ID.
	ID               string
	RaftTimeout      time.Duration
	IsolationTimeout time.Duration
	// Started is a time before this replica queued its first change.
	Started time.Time

	Raft       Raft
	Contacts   Contacts
	Servers    *servers.Configuration
	Leadership *servers.Leadership
	Registry   *fsm.Registry
	// Applied is the index of the last entry that the registry has applied.
	Applied *await.Progress
	Journal *journal.Journal
	Space   *storage.Space
	Peers   *peers.Table
	Client  *rpc.Client
	// Background runs the RPCs that outlive the read that started them.
	Background *await.Group
	Log        *slog.Logger
}

// Reads serves reads at a chosen consistency level, and tracks how fresh this replica is.
type Reads struct {
	Config

	Freshness

	// LeaderIndex and LinearizableIndex batch concurrent requests for a read index.
	LeaderIndex       *await.Batcher[uint64]
	LinearizableIndex *await.Batcher[uint64]
	// pendingVoters holds the IDs of the voters that have been asked for their term and have not
	// responded yet.
	pendingVoters sync.Map
}

// New returns a Reads. The caller must run KeepFresh and both batchers.
func New(cfg Config) *Reads {
	r := &Reads{Config: cfg}
	r.LeaderIndex = await.NewBatcher(r.askIndex(consistency.Leader))
	r.LinearizableIndex = await.NewBatcher(r.askIndex(consistency.Linearizable))
	return r
}
