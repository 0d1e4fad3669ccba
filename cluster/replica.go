package cluster

import (
	"context"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/backup"
	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/leadership"
	"github.com/raftlookupd/raftlookupd/cluster/internal/limits"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/cluster/internal/measure"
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
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Replica is one running member of a cluster. Create it with Open. It is safe for concurrent use.
type Replica struct {
	cfg       Config
	log       *slog.Logger
	lifecycle *lifecycle

	// These fields hold the replica's storage.
	data      *storage.DataPath
	stores    *storage.Stores
	keys      *keys.Store
	disk      *diskMonitor
	compactor *compactor

	// These fields handle communication with other replicas.
	self      *identity
	peers     *peers.Table
	port      *port.Port
	client    *rpc.Client
	announcer *announcer
	gossip    *gossip.Gossip
	members   *gossip.Members
	detector  *peers.FailureDetector

	// These fields handle consensus and membership.
	raft            *raft.Raft
	transport       *raftnet.Transport
	servers         *servers.Configuration
	leadership      *servers.Leadership
	directory       *servers.Directory
	electionTimeout *leadership.Timeout
	succession      *leadership.Succession
	access          *leadership.Access
	membership      *membership.Membership
	coordinator     *leadership.Coordinator
	roster          *roster.Leader
	leader          *duties.Leader

	// These fields handle changes and reads.
	journal  *journal.Journal
	router   *router
	proposer *proposals.Proposer
	registry *fsm.Registry
	// applied is the index of the last entry that the registry applied, counting configuration changes as
	// applied.
	applied    *await.Progress
	dispatcher *dispatcher
	notifier   *commitNotifier
	sessions   *local.Sessions
	endings    *sessionEndings
	limiter    *limits.Limiter
	reads      *reads.Reads
	local      *local.State
	restorer   *backup.Restorer

	// These fields provide the status and the metrics.
	raftStats *localStats
	reporter  *report.Reporter
	watcher   *report.Watcher
	measures  *measure.Measures
}

// ErrData means that the data path cannot be used. The error's text says what to do. Nothing in the
// data path was changed.
var ErrData = storage.ErrData

// ID returns this replica's ID, which is 32 hexadecimal digits. A replica gets a new ID when it
// leaves its cluster.
func (r *Replica) ID() string { return r.data.ID }

// Name returns this replica's name, which is unique among the live replicas of a cluster.
func (r *Replica) Name() string { return r.data.Name }

// Tombstone returns when this replica applied the tombstone with the given ID, and when the
// tombstone expires. Both times are zero if there is no such tombstone.
func (r *Replica) Tombstone(id uint64) (since, until time.Time) {
	since = r.leader.Tombstones.Seen(id)
	if !since.IsZero() {
		until = since.Add(r.cfg.TombstoneLifetime)
	}
	return since, until
}

// Join makes this replica look for its cluster at a gossip address (host[:port]), now and after
// every restart. The leader of that cluster then adds this replica. isMember is true if this
// replica already belongs to that cluster.
//
// A replica that is alone in its own cluster and has an empty registry must restart in order to
// join; see Restart. Join may block for seconds. If the error is permanent (api.AsPermanent),
// nothing was changed.
func (r *Replica) Join(ctx context.Context, address string) (isMember bool, err error) {
	if err := r.cfg.checkPorts([]string{address}); err != nil {
		return false, api.Errorf(api.ErrRejected, "%v", err)
	}
	if r.local.Overlays() && r.stores.Space.Fault() != nil {
		return false, r.disk.unavailable()
	}
	return r.membership.Join(ctx, address)
}

// Leave removes this replica from its cluster. The replica stops accepting nsqds and transfers
// leadership. Its sessions become orphans, which stay listed for the grace period while their nsqds
// connect to other replicas. The replica must then restart; see Restart. It comes back with no data
// and a new ID, and waits for Join.
//
// Leave first checks that the rest of the cluster keeps its quorum. If force is true, Leave removes
// dead voters when that is necessary to keep the quorum. Leave may block for seconds. If the error
// is permanent (api.AsPermanent), nothing was changed.
func (r *Replica) Leave(ctx context.Context, force bool) error {
	if r.local.Overlays() && r.stores.Space.Fault() != nil {
		return r.disk.unavailable()
	}
	return r.membership.Leave(ctx, r.roster, force)
}

// Remove removes a dead replica from the cluster and returns its ID. id may be empty if the name is
// unambiguous. The last argument, force, has no effect, because removing a dead replica never
// requires removing others first. Remove may block for seconds. If the error is permanent
// (api.AsPermanent), nothing was changed.
func (r *Replica) Remove(ctx context.Context, name, id string, _ bool) (removed string, err error) {
	return r.roster.Remove(ctx, name, id)
}

// Transfer transfers leadership to the replica with the given name, or to the best voter if
// name is empty. Transfer returns the name of the new leader, and may block for
// seconds. If the error is permanent (api.AsPermanent), nothing was changed.
func (r *Replica) Transfer(ctx context.Context, name string) (leader string, err error) {
	return r.roster.Transfer(ctx, name)
}

// Keyring changes the keys that the replicas share, and returns their fingerprints. action is
// rotate, install, use or remove, as in 'lookupctl keyring', or is empty to change nothing. Keyring
// may block for seconds. If the error is permanent (api.AsPermanent), nothing was changed.
func (r *Replica) Keyring(ctx context.Context, action, fingerprint string) (api.Keyring, error) {
	return r.roster.Keyring(ctx, action, fingerprint)
}

// Restart returns a channel that is closed when this replica must be closed and opened again. That
// happens when the replica has left its cluster, or is about to join another cluster with empty
// state.
func (r *Replica) Restart() <-chan struct{} { return r.membership.Restart() }

// HasLeft reports whether this replica has left its cluster and has not been told to join another.
// The caller must pass the result to the next Open as Config.Left.
func (r *Replica) HasLeft() bool { return r.membership.HasLeft() }

// WaitingFor explains why this replica has not joined any cluster, or why it has not joined the
// cluster that it was told to join. The result is "" if there is nothing to wait for. WaitingFor
// does not block.
func (r *Replica) WaitingFor() string { return r.membership.WaitingFor() }
