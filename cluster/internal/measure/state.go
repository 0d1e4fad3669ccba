package measure

import (
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

// Replica holds the sources of the values that are read at each scrape. None of them may block.
type Replica struct {
	ID string

	Raft       *raft.Raft
	Log        *storage.CountedLog
	Servers    *servers.Configuration
	Leadership *servers.Leadership
	Directory  *servers.Directory
	Peers      *peers.Table
	Detector   *peers.FailureDetector
	Members    *gossip.Members
	Gossip     *gossip.Gossip
	Local      interface{ Stats() peers.Stats }
	Watcher    Watcher
}

// Watcher supplies the figures behind the findings. *report.Watcher implements it.
type Watcher interface {
	// MayFail returns how many more voters can fail before quorum is lost.
	MayFail() int
	// Gone returns how many nsqds are offline without having been drained.
	Gone() int
	// LongestGone returns the longest time for which any nsqd counted by Gone has been offline.
	LongestGone() time.Duration
}

// Attach supplies the sources of the metrics of Raft and gossip. Until then, their values are 0.
func (m *Measures) Attach(r *Replica) { m.replica.Store(r) }

// attached returns a read function that emits one value of the attached replica.
func attached[T int | int64 | uint64 | float64](m *Measures, read func(*Replica) T) func(metrics.Show) {
	return metrics.Value(func() T {
		if r := m.replica.Load(); r != nil {
			return read(r)
		}
		return 0
	})
}

// onLeader returns a read function that emits nothing unless this replica is the leader.
func (m *Measures) onLeader(read func(*Replica, metrics.Show)) func(metrics.Show) {
	return func(show metrics.Show) {
		if r := m.replica.Load(); r != nil && r.Leadership.Term().Own {
			read(r, show)
		}
	}
}

// readings returns the metrics that are read from the attached replica.
func (m *Measures) readings() []prometheus.Collector {
	return []prometheus.Collector{
		metrics.Gauge("raftlookupd_term", "Raft's term, which grows with each election.",
			attached(m, func(r *Replica) uint64 { return r.Raft.CurrentTerm() })),
		metrics.Gauge("raftlookupd_commit_index", "Newest log entry that this replica knows to be committed.",
			attached(m, func(r *Replica) uint64 { return r.Raft.CommitIndex() })),
		metrics.Gauge("raftlookupd_applied_index", "Newest log entry that the registry has applied.",
			attached(m, func(r *Replica) uint64 { return r.Local.Stats().AppliedIndex })),
		metrics.Counter("raftlookupd_registry_divergences_total",
			"Checkpoints at which the registry differed from the leader's.",
			attached(m, func(r *Replica) int64 { return r.Local.Stats().Divergences })),
		metrics.Gauge("raftlookupd_log_store_bytes", "Size of the entries in the log.",
			attached(m, func(r *Replica) int { return r.Log.Sizes().Total })),

		metrics.Gauge("raftlookupd_voters", "Replicas that vote.",
			attached(m, func(r *Replica) int { return len(r.Servers.Voters()) })),
		metrics.Gauge("raftlookupd_voters_alive", "Voters that are alive, as far as this replica knows.",
			attached(m, (*Replica).votersAlive)),
		metrics.Gauge("raftlookupd_failure_tolerance",
			"Voters that can fail before quorum is lost. Only the leader reports it.",
			m.onLeader(func(r *Replica, show metrics.Show) { show(float64(r.Watcher.MayFail())) })),
		metrics.Gauge("raftlookupd_replica_lag_entries",
			"Committed entries that another replica has not acknowledged. Only the leader reports it.",
			m.onLeader((*Replica).showLags), "name"),
		metrics.Gauge("raftlookupd_nsqds_gone", "nsqds that are offline and were not drained first.",
			attached(m, func(r *Replica) int { return r.Watcher.Gone() })),
		metrics.Gauge("raftlookupd_nsqds_gone_longest_seconds",
			"Longest time that an undrained nsqd has been offline, or 0.",
			attached(m, func(r *Replica) float64 { return r.Watcher.LongestGone().Seconds() })),

		metrics.Gauge("raftlookupd_gossip_members", "Replicas that gossip knows.", m.showGossipMembers, "state"),
		metrics.Gauge("raftlookupd_gossip_health_score",
			"0 if this replica keeps up with gossip, higher if it is slow.",
			attached(m, func(r *Replica) int { return r.Gossip.HealthScore() })),
		metrics.Counter("raftlookupd_gossip_decrypt_failures_total", "Gossip messages that could not be decrypted.",
			attached(m, func(r *Replica) uint64 { return r.Gossip.Undecrypted.Load() })),
	}
}

func (r *Replica) votersAlive() int {
	alive := 0
	for id := range r.Servers.Voters() {
		if r.Detector.LivenessOf(id).State == peers.Alive {
			alive++
		}
	}
	return alive
}

// showLags emits how many committed entries each other server lacks. If two servers share a name, as
// during a replacement, it reports the larger lag.
func (r *Replica) showLags(show metrics.Show) {
	committed, lags := r.Raft.CommitIndex(), make(map[string]uint64)
	for id := range r.Servers.ServerIDs() {
		if name := r.Directory.NameOf(id); id != r.ID {
			lags[name] = max(lags[name], committed-min(committed, r.Peers.Get(id).Acked))
		}
	}
	for name, lag := range lags {
		show(float64(lag), name)
	}
}

func (m *Measures) showGossipMembers(show metrics.Show) {
	var alive, left, dead float64
	if r := m.replica.Load(); r != nil {
		for _, member := range r.Members.All() {
			switch {
			case member.Alive:
				alive++
			case member.Left:
				left++
			default:
				dead++
			}
		}
	}
	show(alive, "alive")
	show(dead, "dead")
	show(left, "left")
}
