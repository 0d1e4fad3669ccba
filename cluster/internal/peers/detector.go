package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// probeTimeout is how long Probe waits for a replica's answer, see Table.ScaleTimeout. Gossip's own ping takes about as long.
const probeTimeout = 400 * time.Millisecond

// pingInterval is for how long Probe does not ask gossip again about a replica that did not answer gossip's last ping.
const pingInterval = 5 * time.Second

// FailureDetector decides which replicas are alive, and asks them how they do. It goes by the results of
// calls in the Table, by what gossip reports, and by what other replicas have heard. Its methods may
// be called from any goroutine.
type FailureDetector struct {
	DetectorConfig
	surveys surveys
	heard   statsCache
}

// DetectorConfig is what a FailureDetector goes by.
type DetectorConfig struct {
	ID      string // of this replica
	Local   Local
	Table   *Table
	Members *gossip.Members
	Pinger  Pinger
	Asker   Asker
}

// Local answers for this replica. Its methods must not block.
type Local interface {
	Stats() Stats
	ClusterID() string          // "" for none
	ServerIDs() map[string]bool // of all servers in Raft's configuration
}

// Pinger has gossip ping a replica, and reports whether that answers. It may block for some 100 ms.
type Pinger interface{ Answers(id string) bool }

// Asker asks a replica for its Stats, and for what it has just heard of others. It records in the
// Table whether the replica answers.
type Asker interface {
	Stats(ctx context.Context, id string, about ...string) (Stats, error)
}

// NewFailureDetector returns a FailureDetector. Survey needs Run.
func NewFailureDetector(s DetectorConfig) *FailureDetector {
	return &FailureDetector{DetectorConfig: s, surveys: newSurveys()}
}

// Seen is what is known of a replica after it was asked.
type Seen struct {
	Liveness
	Stats Stats // zero when neither it nor another replica has told them lately
	Last  Stats // as they were heard last
}

// Listed returns the ids of all servers, and of all other replicas that gossip reports as alive.
func (d *FailureDetector) Listed() (ids []string) {
	servers := d.Local.ServerIDs()
	for id := range servers {
		ids = append(ids, id)
	}
	for _, m := range d.Members.All() {
		if m.Alive && !servers[m.ID] {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Probe asks the replica with the given id for its Stats, and decides whether it is alive. If the replica seems dead
// although gossip reports it as alive, Probe has gossip ping it, because gossip's list may be 20 s old.
// Probe blocks for less than a second with the default -raft-timeout.
func (d *FailureDetector) Probe(ctx context.Context, id string) Seen {
	if id == d.ID {
		return Seen{Liveness: d.LivenessOf(id), Stats: d.Local.Stats()}
	}
	ctx, cancel := context.WithTimeout(ctx, d.Table.ScaleTimeout(probeTimeout))
	defer cancel()
	about := d.unanswered()
	s, err := d.Asker.Stats(ctx, id, about...) // the book has the error
	if err == nil {
		s = d.heard.note(id, s, about)
	}
	if calls := d.Table.results(id); calls.mayBeDead(time.Now()) && time.Since(calls.pingFailed) > pingInterval &&
		d.SeenByGossip(id) {
		d.Table.setPing(id, d.Pinger.Answers(id))
	}
	return Seen{Liveness: d.LivenessOf(id), Stats: s}
}

// unanswered returns the ids of the servers that do not answer this replica, though their processes may live.
func (d *FailureDetector) unanswered() (ids []string) {
	for id := range d.Local.ServerIDs() {
		if d.Refusal(id) != "" {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Refusal returns why another replica does not accept calls of this one though its process may
// live, as in findings.Report. It returns "" if it does.
func (d *FailureDetector) Refusal(id string) string {
	calls := d.Table.results(id)
	why := calls.refused(time.Now())
	if why == findings.Silent && d.heard.heardByOthersSince(id, calls.since) {
		return findings.Partition
	}
	return why
}

// LivenessOf decides whether the replica with the given id is alive, from what is known already. It does not block.
func (d *FailureDetector) LivenessOf(id string) Liveness {
	if id == d.ID {
		return Liveness{State: Alive, Health: api.HealthHealthy}
	}
	calls, word := d.Table.results(id), d.gossipState(id)
	word.hears = word.hears && calls.pingFailed.IsZero()
	return decideLiveness(time.Now(), calls, word)
}

// gossipState returns what gossip reports about the replica with the given id.
func (d *FailureDetector) gossipState(id string) gossipState {
	m, known := d.Members.Get(id)
	return gossipState{hears: known && m.Alive && m.IsOf(d.Local.ClusterID()), gone: m.Gone}
}

// SeenByGossip reports whether gossip reports the replica with the given id as alive and not as part of another
// cluster.
func (d *FailureDetector) SeenByGossip(id string) bool { return d.gossipState(id).hears }

// CheckDead probes the replica with the given id and returns an error unless it is dead.
func (d *FailureDetector) CheckDead(ctx context.Context, id string) error {
	if seen := d.Probe(ctx, id); seen.State != Dead {
		return fmt.Errorf("%w: %s", ErrNotDead, seen.Health)
	}
	return nil
}

// ErrNotDead means that a replica is alive, or may only be paused or cut off.
var ErrNotDead = errors.New("the replica is not known to be dead")

// About returns what the replicas with these ids have told this one lately.
func (d *FailureDetector) About(ids []string) map[string]Stats { return d.heard.about(ids) }
