package membership

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// Leader removes this replica from its cluster. Its methods may block for seconds.
type Leader interface {
	// TransferAway transfers leadership to another replica, if this one is the leader.
	TransferAway(context.Context) error
	// CheckLeave returns the error with which a leader would reject RemoveSelf. It changes nothing.
	CheckLeave(ctx context.Context, force bool) error
	// RemoveSelf removes this replica from the cluster. If force is true and the remaining voters
	// would lack a quorum, RemoveSelf first removes dead voters.
	RemoveSelf(ctx context.Context, force bool) error
}

// Surveyor reports what is at this replica's join addresses. It must not block.
type Surveyor interface {
	Survey() gossip.Survey
}

// Port is the part of the cluster port that Membership uses. *port.Port implements it.
type Port interface {
	Addr() net.Addr
	Probe(ctx context.Context, id, address string) (peers.Hello, error)
	WrongPort(ctx context.Context, address string) string
	KeysDiffer() bool
	DropUnauthenticated()
}

// Client sends RPCs to other replicas. *rpc.Client implements it.
type Client interface {
	Get(ctx context.Context, id, path string) ([]byte, error)
	Stats(ctx context.Context, id string, about ...string) (peers.Stats, error)
	AskPledge(ctx context.Context, id, founder string) (peers.Stats, error)
	AskKeys(ctx context.Context, address string) (rpc.FetchedKeys, peers.Hello, error)
}

// Raft is the part of *raft.Raft that Membership uses.
type Raft interface {
	LastIndex() uint64
	BootstrapCluster(raft.Configuration) raft.Future
}

// Config holds the settings and dependencies of a Membership.
type Config struct {
	Host host.Host
	// JoinAddresses holds the value of -join.
	JoinAddresses []string
	// Meta returns what gossip advertises about this replica.
	Meta func() gossip.Meta
	// Left is the flag that Meta advertises as Meta.Left. Membership sets the flag while this
	// replica is leaving or has left its cluster, so that no leader adds the replica again.
	Left *atomic.Bool

	Data  *storage.DataPath
	Space *storage.Space
	Keys  *keys.Store
	// TLS is nil if the cluster port does not use TLS.
	TLS        *certs.Peers
	Peers      *peers.Table
	Port       Port
	Client     Client
	Raft       Raft
	Servers    *servers.Configuration
	Leadership *servers.Leadership
	Registry   *fsm.Registry
	Journal    *journal.Journal
	Members    *gossip.Members
	Gossip     *gossip.Gossip
	Seeds      Surveyor
	// Predecessors may be nil if the cluster replaces no nsqlookupds.
	Predecessors Predecessors
	// Background runs work that a handshake must not wait for.
	Background *await.Group
	Log        *slog.Logger
}

// Membership forms, joins and leaves clusters on behalf of this replica. It is safe for concurrent use.
type Membership struct {
	Config

	// waiting explains why this replica is not in a cluster. It is never nil.
	waiting atomic.Pointer[waitReason]
	// restart is closed when the replica must be reopened.
	restart     chan struct{}
	restartOnce sync.Once

	// caller is the most telling recent caller, or nil.
	caller atomic.Pointer[caller]
	copies copies

	// founding is true while this replica collects pledges and writes the first entry.
	founding atomic.Bool

	// decisionMu keeps Join and a bootstrap from both succeeding. Join holds the lock, and Form
	// holds it during each attempt to bootstrap.
	decisionMu await.Mutex
	// formationMu is held while this replica acquires a cluster ID, by bootstrapping or by
	// invitation.
	formationMu await.Mutex
}

// New returns a Membership. The caller must run Form, WatchPeers and Report.
func New(cfg Config) *Membership {
	m := &Membership{
		Config:  cfg,
		restart: make(chan struct{}),
	}
	m.waiting.Store(new(waitReason))
	return m
}
