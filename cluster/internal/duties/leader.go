package duties

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/tuning"
)

// Dialer opens a new connection to a replica. *port.Port implements it.
type Dialer interface {
	Dial(ctx context.Context, kind byte, id string) (net.Conn, error)
}

// Isolation reports whether this replica has been without a leader for the isolation timeout.
type Isolation interface{ IsIsolated() bool }

// Membership detects that this replica formed a cluster of its own although it was told to join an
// existing one. JoinsOtherCluster returns a message for the operator if that has happened, and ""
// otherwise.
type Membership interface{ JoinsOtherCluster() string }

// Config holds the settings and dependencies of a Leader.
type Config struct {
	tuning.Settings
	// BootstrapExpect is the size that the cluster was configured to have.
	BootstrapExpect int
	// Paused reports whether this process was suspended at any point since the given time.
	Paused func(since time.Time) bool
	// Fail shuts this replica down with an error. It must not block.
	Fail func(error)

	Data *storage.DataPath
	Disk *storage.DiskWatch
	Keys *keys.Store
	// TLS is the TLS mode of the cluster port.
	TLS certs.Use

	Raft       *raft.Raft
	Transport  *raftnet.Transport
	Servers    *servers.Configuration
	Leadership *servers.Leadership
	Registry   *fsm.Registry
	// Applied is the index of the last entry that the registry has applied.
	Applied *await.Progress
	// Seen records what the leader's duties need to know about applied entries. The caller must
	// update Seen as entries are applied.
	Seen *Seen

	Directory *servers.Directory
	Members   *gossip.Members
	Peers     *peers.Table
	Detector  *peers.FailureDetector
	Dialer    Dialer
	Client    *rpc.Client

	Isolation  Isolation
	Membership Membership
	// Conditions receives the faults that only a leader can observe. It may be nil.
	Conditions *findings.Conditions
	Log        *slog.Logger
}

// settings holds the values from Config that determine the leader's policies.
type settings struct {
	tuning.Settings
	BootstrapExpect int
}

// Leader performs the leader's duties while this replica leads. On a follower, it forwards requests
// to the current leader.
type Leader struct {
	cfg settings

	data       *storage.DataPath
	disk       *storage.DiskWatch
	raft       *raft.Raft
	transport  *raftnet.Transport
	servers    *servers.Configuration
	leadership *servers.Leadership
	registry   *fsm.Registry
	applied    *await.Progress
	directory  *servers.Directory
	members    *gossip.Members
	peers      *peers.Table
	detector   *peers.FailureDetector
	dialer     Dialer
	client     *rpc.Client
	isolation  Isolation
	membership Membership
	log        *slog.Logger

	*Seen
	keys      *keys.Distributor
	transfers *transferWatch
	progress  *progressWatch
	newcomers newcomers
	// limiter is used only by watchPlacement.
	limiter transferLimiter

	// admissions explains why each waiting replica has not been added. The stored pointer is never
	// nil.
	admissions atomic.Pointer[admissions]
	// reconfiguring is held during each change of Raft's configuration.
	reconfiguring await.Mutex
	// Leaving tracks the replicas that were removed at their own request. It maps each replica's ID
	// to its incarnation.
	Leaving sync.Map
}

// Seen holds information about applied entries. Every replica records this information, so that any
// replica can take over the leader's duties at any time.
type Seen struct {
	Tombstones *tombstones
	Returned   returned
}

// NewSeen returns a Seen that has recorded no entries yet.
func NewSeen() *Seen { return &Seen{Tombstones: newTombstones()} }

// New returns a Leader. It starts no goroutines.
func New(cfg Config) *Leader {
	l := &Leader{
		cfg:        settings{Settings: cfg.Settings, BootstrapExpect: cfg.BootstrapExpect},
		data:       cfg.Data,
		disk:       cfg.Disk,
		raft:       cfg.Raft,
		transport:  cfg.Transport,
		servers:    cfg.Servers,
		leadership: cfg.Leadership,
		registry:   cfg.Registry,
		applied:    cfg.Applied,
		directory:  cfg.Directory,
		members:    cfg.Members,
		peers:      cfg.Peers,
		detector:   cfg.Detector,
		dialer:     cfg.Dialer,
		client:     cfg.Client,
		isolation:  cfg.Isolation,
		membership: cfg.Membership,
		log:        cfg.Log,
		Seen:       cfg.Seen,
		keys: keys.NewDistributor(cfg.Keys, keyHolders{cfg.Data, cfg.Servers, cfg.Directory},
			cfg.Client, cfg.TLS, cfg.Log),
		transfers: &transferWatch{
			call:     cfg.Peers.ScaleTimeout(raftnet.Timeout),
			failed:   cfg.Fail,
			election: func() time.Duration { return cfg.Raft.ReloadableConfig().ElectionTimeout },
		},
		progress: newProgressWatch(cfg),
	}
	l.admissions.Store(new(admissions))
	return l
}

// keyHolders implements keys.Cluster.
type keyHolders struct {
	data *storage.DataPath
	*servers.Configuration
	*servers.Directory
}

func (k keyHolders) ClusterID() string { return k.data.Cluster() }
