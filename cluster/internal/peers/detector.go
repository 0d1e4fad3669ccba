package peers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// probeTimeout is how long Probe waits for a response, before scaling by Table.ScaleTimeout. A
// gossip ping takes about as long.
const probeTimeout = 400 * time.Millisecond

// pingInterval is how long Probe waits before it repeats a gossip ping that failed.
const pingInterval = 5 * time.Second

// FailureDetector decides which replicas are alive, and collects their Stats. The detector combines
// the call results in the Table, gossip, and what other replicas have observed. It is safe for
// concurrent use.
type FailureDetector struct {
	DetectorConfig
	surveys    surveys
	statsCache statsCache
}

// DetectorConfig holds the dependencies of a FailureDetector.
type DetectorConfig struct {
	// ID is this replica's ID.
	ID      string
	Local   Local
	Table   *Table
	Members *gossip.Members
	Pinger  Pinger
	Asker   Asker
}

// Local describes this replica. Its methods must not block.
type Local interface {
	Stats() Stats
	// ClusterID returns the ID of this replica's cluster, or "" if it has none.
	ClusterID() string
	// ServerIDs returns the IDs of all servers in Raft's configuration.
	ServerIDs() map[string]bool
}

// Pinger pings a replica over gossip and reports whether it responded. It may block for several
// hundred milliseconds.
type Pinger interface{ Responds(id string) bool }

// Asker requests a replica's Stats, and records the outcome of the call in the Table. relayIDs
// lists the IDs of further replicas. The called replica includes the Stats that it has cached for
// them.
type Asker interface {
	Stats(ctx context.Context, id string, relayIDs ...string) (Stats, error)
}

// NewFailureDetector returns a FailureDetector. Survey works only while Run is running.
func NewFailureDetector(s DetectorConfig) *FailureDetector {
	return &FailureDetector{DetectorConfig: s, surveys: newSurveys()}
}

// Seen is the result of probing a replica.
type Seen struct {
	Liveness
	// Stats is zero unless the replica has reported recently, directly or through another replica.
	Stats Stats
	// Last holds the replica's most recent Stats, however old. Survey sets this field when the
	// replica did not respond.
	Last Stats
	// Overdue is true if the replica has just missed a probe, or if calls to it are failing and no replica has
	// heard from it since the first failure. Only Survey sets this field.
	Overdue bool
}

// Listed returns the IDs of all servers, and of any other replicas that gossip reports as alive.
func (d *FailureDetector) Listed() (ids []string) {
	servers := d.Local.ServerIDs()
	ids = slices.Collect(maps.Keys(servers))
	for _, m := range d.Members.All() {
		if m.Alive && !servers[m.ID] {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Probe requests the Stats of a replica and decides whether it is alive. If the replica seems dead
// but gossip still lists it as alive, Probe pings it over gossip, because gossip's member list may
// be 20 s out of date. With the default -raft-timeout, Probe blocks for less than a second.
func (d *FailureDetector) Probe(ctx context.Context, id string) Seen {
	if id == d.ID {
		return Seen{Liveness: d.LivenessOf(id), Stats: d.Local.Stats()}
	}
	ctx, cancel := context.WithTimeout(ctx, d.Table.ScaleTimeout(probeTimeout))
	defer cancel()
	about := d.unresponsive()
	s, err := d.Asker.Stats(ctx, id, about...) // The Asker records a failure in the table.
	if err == nil {
		s = d.statsCache.store(id, s, about)
	}
	if calls := d.Table.results(id); calls.mayBeDead(time.Now()) && time.Since(calls.pingFailed) > pingInterval &&
		d.SeenByGossip(id) {
		d.Table.setPing(id, d.Pinger.Responds(id))
	}
	return Seen{Liveness: d.LivenessOf(id), Stats: s}
}

// unresponsive returns the IDs of the servers that do not respond to this replica but may still be
// running.
func (d *FailureDetector) unresponsive() (ids []string) {
	for id := range d.Local.ServerIDs() {
		if d.FailureReason(id) != "" {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// FailureReason explains why calls to a replica are failing, unless the replica is known to have
// stopped. The result is a value for diag.Report.ConnectFailures, or "" if calls succeed.
func (d *FailureDetector) FailureReason(id string) string {
	calls := d.Table.results(id)
	why := calls.failureReason(time.Now())
	if why == diag.Silent && d.statsCache.relayedContactSince(id, calls.failingSince) {
		return diag.Partition
	}
	return why
}

// LivenessOf returns the liveness of a replica from what is already known. It does not block.
func (d *FailureDetector) LivenessOf(id string) Liveness {
	if id == d.ID {
		return Liveness{State: Alive, Health: api.HealthHealthy}
	}
	calls, word := d.Table.results(id), d.gossipState(id)
	word.responds = word.responds && calls.pingFailed.IsZero()
	return decideLiveness(time.Now(), calls, word)
}

// gossipState returns what gossip reports about a replica.
func (d *FailureDetector) gossipState(id string) gossipState {
	m, known := d.Members.Get(id)
	if !known {
		return gossipState{}
	}
	own := d.Local.ClusterID() // To a replica with an empty data path, no cluster is foreign.
	return gossipState{responds: m.Alive && (own == "" || m.IsOf(own)), gone: m.Gone}
}

// SeenByGossip reports whether gossip lists a replica as alive. A replica that belongs to another
// cluster does not count.
func (d *FailureDetector) SeenByGossip(id string) bool { return d.gossipState(id).responds }

// CheckDead probes a replica and returns nil if it is dead. Otherwise it returns an error that
// wraps ErrNotDead.
func (d *FailureDetector) CheckDead(ctx context.Context, id string) error {
	if seen := d.Probe(ctx, id); seen.State != Dead {
		return fmt.Errorf("%w: %s", ErrNotDead, seen.Health)
	}
	return nil
}

// ErrNotDead means that a replica is alive, or may just be paused or partitioned.
var ErrNotDead = errors.New("the replica is not known to be dead")

// About returns the recent Stats that the given replicas have sent directly to this one.
func (d *FailureDetector) About(ids []string) map[string]Stats { return d.statsCache.directStats(ids) }
