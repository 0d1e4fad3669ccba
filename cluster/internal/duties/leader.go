package duties

import (
	"log/slog"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/proposals"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/tuning"
)

// Local describes how the nsqds depend on this replica. *local.State implements it.
type Local interface {
	// Partial reports whether the nsqds may have only one replica each.
	Partial() bool
	// Evicts reports whether this replica is disconnecting its nsqds because it cannot commit.
	Evicts() bool
}

// Config holds the settings and dependencies of a Leader.
type Config struct {
	tuning.Settings
	Data       *storage.DataPath
	Proposer   *proposals.Proposer
	Servers    *servers.Configuration
	Leadership *servers.Leadership
	Registry   *fsm.Registry
	// Seen records what the leader's duties need to know about applied entries. The caller must
	// update Seen as entries are applied.
	*Seen

	Members  *gossip.Members
	Peers    *peers.Table
	Detector *peers.FailureDetector
	Local    Local
	// MaxTopics is -max-topics, or 0.
	MaxTopics int
	Log       *slog.Logger
}

// Leader performs the leader's duties while this replica leads.
type Leader struct {
	Config

	// These fields belong to markAlone.
	alone          aloneReplicas
	aloneCheckedAt time.Time
}

// Seen holds information about applied entries. Every replica records this information, so that any
// replica can take over the leader's duties at any time.
type Seen struct {
	Tombstones *tombstones
	Returned   returnedReplicas
}

// NewSeen returns a Seen that has recorded no entries yet.
func NewSeen() *Seen { return &Seen{Tombstones: newTombstones()} }

// New returns a Leader. It starts no goroutines.
func New(cfg Config) *Leader {
	return &Leader{Config: cfg}
}
