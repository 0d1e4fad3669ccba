package cluster

import (
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/apply"
	"github.com/raftlookupd/raftlookupd/cluster/internal/backup"
	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/leadership"
	"github.com/raftlookupd/raftlookupd/cluster/internal/membership"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/proposals"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/report"
	"github.com/raftlookupd/raftlookupd/cluster/internal/roster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Replica is a Node together with its disk, Raft and gossip: one running member of a cluster. It is safe for
// concurrent use.
type Replica struct {
	*Node
	cfg       Config
	lifecycle *lifecycle

	// These fields hold the replica's storage.
	data      *storage.DataPath
	stores    *storage.Stores
	keys      *keys.Store
	disk      *storage.Monitor
	compactor *storage.Compactor

	// These fields handle communication with other replicas.
	self      *identity
	peers     *peers.Table
	port      *port.Port
	client    *rpc.Client
	announcer *membership.Announcer
	gossip    *gossip.Gossip
	members   *gossip.Members
	detector  *peers.FailureDetector

	// These fields handle consensus and membership.
	raft            *raft.Raft
	transport       *raftnet.Transport
	servers         *servers.Configuration
	terms           *servers.Leadership
	directory       *servers.Directory
	electionTimeout *leadership.Timeout
	succession      *leadership.Succession
	access          *leadership.Access
	membership      *membership.Membership
	coordinator     *leadership.Coordinator
	roster          *roster.Leader
	leader          *duties.Leader

	// These fields handle changes and reads.
	router   *proposals.Router
	proposer *proposals.Proposer
	// applied is the index of the last entry that the registry applied, counting configuration changes as
	// applied.
	applied    *await.Progress
	dispatcher *apply.Dispatcher
	notifier   *leadership.CommitNotifier
	reads      *reads.Reads
	restorer   *backup.Restorer

	// These fields provide the status and the metrics.
	raftStats *report.RaftStats
	reporter  *report.Reporter
	watcher   *report.Watcher
}

// ErrKeyFile means that Config.GossipKeyFile is unreadable or invalid.
var ErrKeyFile = keys.ErrFile

// ErrData means that the data path cannot be used. The error's text says what to do. Nothing in the
// data path was changed.
var ErrData = storage.ErrData

// ErrNoRoom is the error of CheckDataPath if the data path is intact, but its disk takes no new file.
var ErrNoRoom = storage.ErrNoRoom

// Restart returns a channel that is closed when this replica must be closed and opened again. That
// happens when the replica has left its cluster, or is about to join another cluster with empty
// state.
func (r *Replica) Restart() <-chan struct{} { return r.membership.Restart() }

// HasLeft reports whether this replica has left its cluster and has not been told to join another.
// The caller must pass the result to the next NewNode as Config.Left.
func (r *Replica) HasLeft() bool { return r.membership.HasLeft() }
