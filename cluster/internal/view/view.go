package view

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/host"
)

// View has the running parts of this replica. Package cluster sets all fields before any other package gets it.
type View struct {
	*peers.FailureDetector // says which replicas are alive
	*servers.Configuration // says which replicas are servers, and which vote
	*servers.Leadership    // says which replica leads

	Host      host.Host
	Log       *slog.Logger
	Data      *storage.DataPath
	Stores    *storage.Stores
	Raft      *raft.Raft
	Registry  *fsm.Registry
	Members   *gossip.Members
	Gossip    *gossip.Gossip
	Caller    wire.Client
	Port      *wire.Port
	Transport *wire.Transport

	Reader bool                       // this replica was started not to vote
	Paused func(since time.Time) bool // reports whether this process was suspended at some time since then

	// Applied and Isolated are kept up to date by the packages of cluster.
	Applied  *await.Progress // index of the last entry that the registry has applied, or that changed the configuration
	Isolated atomic.Bool     // no leader was known for the isolation timeout
}

// ClusterID implements keys.Cluster.
func (v *View) ClusterID() string { return v.Data.Cluster() }

// Term returns the present term, which says which replica leads. It does not block.
func (v *View) Term() *servers.Term { return v.Now() }
