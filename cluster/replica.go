package cluster

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/elections"
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/limits"
	"github.com/raftlookupd/raftlookupd/cluster/internal/measure"
	"github.com/raftlookupd/raftlookupd/cluster/internal/membership"
	"github.com/raftlookupd/raftlookupd/cluster/internal/overlay"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/report"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// Replica is a running replica: one process's part in the cluster. Use Open. Its methods may be called from any
// goroutine.
type Replica struct {
	cfg       Config
	log       *slog.Logger
	lifecycle *lifecycle

	// Storage.
	data      *storage.DataPath
	stores    *storage.Stores
	keys      *keys.Store
	fullDisk  *fullDiskWatch
	compactor *compactor

	// Communication with other replicas.
	self      *identity
	peers     *peers.Table
	port      *port.Port
	client    *rpc.Client
	rpcServer *rpc.Server // set by serve, because its handlers are methods of Replica
	announcer *announcer
	gossip    *gossip.Gossip
	members   *gossip.Members
	detector  *peers.FailureDetector

	// Consensus and membership.
	raft            *raft.Raft
	transport       *raftnet.Transport
	servers         *servers.Configuration
	leadership      *servers.Leadership
	directory       *servers.Directory
	electionTimeout *elections.Timeout
	succession      *elections.Succession
	access          *elections.Access
	membership      *membership.Membership
	leader          *duties.Leader

	// The path of changes and reads.
	journal  *journal.Journal
	router   *router
	registry *fsm.Registry
	// applied is the index of the last entry that the registry applied or that changed the configuration.
	applied    *await.Progress
	dispatcher *dispatcher
	notifier   *commitNotifier
	sessions   *journal.Sessions
	endings    *sessionEndings
	limiter    *limits.Limiter
	reads      *reads.Reads
	overlay    *overlay.Overlay // nil unless Limits.Overlay is set
	// restoring is true while a backup is being restored or previewed.
	restoring atomic.Bool

	// Status and metrics.
	local    *localStats
	reporter *report.Reporter
	watcher  *report.Watcher
	measures *measure.Measures
}

// ErrData means that the data path cannot be used. Its text says what to do. Nothing in the data path was changed.
var ErrData = storage.ErrData

// ID returns the id of this replica, 32 hexadecimal digits. A replica that has left its cluster gets a new one.
func (r *Replica) ID() string { return r.data.ID }

// Name returns the name of this replica, which is unique among the living replicas of a cluster.
func (r *Replica) Name() string { return r.data.Name }

// Tombstone returns when this replica applied the tombstone with the given id, and when the
// tombstone ends. Both are the zero time if there is none.
func (r *Replica) Tombstone(id uint64) (since, until time.Time) {
	since = r.leader.Tombstones.Seen(id)
	if !since.IsZero() {
		until = since.Add(r.cfg.TombstoneLifetime)
	}
	return since, until
}

// Join makes this replica look for its cluster at a gossip address (host[:port]), now and after each restart. The
// leader of the cluster there then adds it. member is true if this replica is part of that cluster already.
//
// A replica that has formed a cluster of its own, without others and with an empty registry, restarts for it: see
// Restart. Join may block for seconds. If its error is a refusal (api.AsPermanent), nothing was changed.
func (r *Replica) Join(ctx context.Context, address string) (member bool, err error) {
	if err := r.cfg.checkPorts([]string{address}); err != nil {
		return false, api.Errorf(api.ErrRefused, "%v", err)
	}
	return r.membership.Join(ctx, address)
}

// Leave removes this replica from its cluster. It accepts no nsqds from then on, and transfers leadership. Its sessions
// become orphans, which stay listed for the grace while their nsqds connect to other replicas. Afterwards it has to
// restart, see Restart: it is blank then, has a new id, and waits for Join.
//
// Leave first checks that the rest of the cluster can go on. With force it also removes dead replicas if that is
// needed. It may block for seconds, even after the context has ended. If its error is a refusal (api.AsPermanent),
// nothing was changed.
func (r *Replica) Leave(ctx context.Context, force bool) error {
	return r.membership.Leave(ctx, r.leader, force)
}

// Remove removes a dead replica from the cluster, and returns its id. id may be "" if only one replica has the name.
// The last argument, force, has no effect, because a dead replica can always be removed on its own. Remove may block
// until the context is canceled. If its error is a refusal (api.AsPermanent), nothing was changed.
func (r *Replica) Remove(ctx context.Context, name, id string, _ bool) (removed string, err error) {
	return r.leader.Remove(ctx, name, id)
}

// Transfer transfers leadership to the replica with the given name, or to the one with the longest log if name is "".
// It returns the name of the new leader. Transfer may block for seconds. If its error is a refusal (api.AsPermanent),
// nothing was changed.
func (r *Replica) Transfer(ctx context.Context, name string) (leader string, err error) {
	return r.leader.Transfer(ctx, name)
}

// Keyring changes the keys that the replicas of the cluster share, and returns their fingerprints.
// action is rotate, install, use or remove, as in the help of 'lookupctl keyring', or "" for no
// change. Keyring may block for seconds. If its error is a refusal (api.AsPermanent), nothing was
// changed.
func (r *Replica) Keyring(ctx context.Context, action, fingerprint string) (api.Keyring, error) {
	return r.leader.Keyring(ctx, action, fingerprint)
}

// Restart returns a channel that is closed when this replica has to be closed and opened again. It has then left its
// cluster, or is about to join one as a blank replica.
func (r *Replica) Restart() <-chan struct{} { return r.membership.Restart() }

// HasLeft reports whether this replica has left its cluster and was not told to join another. The caller has to pass
// the result on in Config.Left when it opens the replica again.
func (r *Replica) HasLeft() bool { return r.membership.HasLeft() }

// WaitingFor returns why this replica is not part of a cluster yet, or not of the one that it was told to join. It
// returns "" if nothing is missing. It does not block.
func (r *Replica) WaitingFor() string { return r.membership.WaitingFor() }
