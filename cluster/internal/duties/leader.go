package duties

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/view"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Config has the fields of a replica's Config that matter to a leader.
type Config struct {
	RaftTimeout, IsolationTimeout, ReplicaGrace, TombstoneLifetime time.Duration

	// DeadAfter is how long a voter must have been dead before it is replaced. With 0, a voter is
	// removed as soon as that cannot lower the cluster's fault tolerance.
	DeadAfter time.Duration
	// BootstrapExpect is the size that the cluster was configured to have.
	BootstrapExpect int

	// Conditions receives the faults that only a leader can observe. It may be nil.
	Conditions *findings.Conditions

	KnownFormat func() uint64 // returns the newest format of log entries that this replica knows
}

// Leader carries out the duties of a leader on behalf of this replica, and passes requests to the present leader if
// that is another one. Use New.
type Leader struct {
	view   *view.View
	cfg    Config
	logger hclog.Logger // for autopilot

	*Seen
	transfers *transferWatch
	progress  *progressWatch
	limiter   transferLimiter // only watchPlace uses it

	admissions    atomic.Pointer[admissions] // of the replicas that are not added yet; never nil
	keys          *keys.Keeper
	newcomers     newcomers
	reconfiguring await.Mutex // held during each change of Raft's configuration
	Leaving       sync.Map    // incarnations, by id, of the replicas that were removed because they leave

	// JoinsOtherCluster is membership.Membership.JoinsOtherCluster. Set it before Run.
	JoinsOtherCluster func() string
}

// Seen is what each replica notes of the log for the time when it leads.
type Seen struct {
	Tombstones *tombstones
	Returned   returned
}

// NewSeen returns a Seen of an empty log.
func NewSeen() *Seen { return &Seen{Tombstones: newTombstones()} }

// New returns a Leader. Nothing runs until Run is called. seen is kept up to date with the log, and
// fail closes the replica with an error.
func New(v *view.View, cfg Config, seen *Seen, logger hclog.Logger, fail func(error)) *Leader {
	l := &Leader{
		view:   v,
		cfg:    cfg,
		logger: logger,
		Seen:   seen,
		keys:   keys.NewKeeper(v.Port.Keys, v, v.Port, v.Port.TLS.Use(), v.Log),
	}
	l.transfers = &transferWatch{
		call:     v.Port.Book.ScaleTimeout(wire.TransportTimeout),
		failed:   fail,
		election: func() time.Duration { return v.Raft.ReloadableConfig().ElectionTimeout },
	}
	l.progress = newProgressWatch(v, cfg.Conditions)
	l.admissions.Store(new(admissions))
	return l
}
