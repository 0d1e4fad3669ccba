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

// Register registers all metrics of a running replica.
func (m *Measures) Register(to prometheus.Registerer, r Replica) {
	to.MustRegister(m.all()...)
	for _, some := range [][]metrics.Reading{r.ofRaft(), r.ofMembers(), r.ofGossip()} {
		for _, reading := range some {
			to.MustRegister(reading)
		}
	}
}

func (r Replica) ofRaft() []metrics.Reading {
	return []metrics.Reading{
		metrics.Gauge("raftlookupd_term", "Raft's term, which grows with each election.",
			metrics.Value(r.Raft.CurrentTerm)),
		metrics.Gauge("raftlookupd_commit_index", "Newest log entry that this replica knows to be committed.",
			metrics.Value(r.Raft.CommitIndex)),
		metrics.Gauge("raftlookupd_applied_index", "Newest log entry that the registry has applied.",
			metrics.Value(func() uint64 { return r.Local.Stats().AppliedIndex })),
		metrics.Counter("raftlookupd_registry_divergences_total",
			"Checkpoints at which the registry differed from the leader's.", metrics.Value(func() int64 {
				return r.Local.Stats().Divergences
			})),
		metrics.Gauge("raftlookupd_log_store_bytes", "Size of the entries in the log.", metrics.Value(func() int {
			return r.Log.Sizes().Total
		})),
	}
}

func (r Replica) ofMembers() []metrics.Reading {
	return []metrics.Reading{
		metrics.Gauge("raftlookupd_voters", "Replicas that vote.", metrics.Value(func() int {
			return len(r.Servers.Voters())
		})),
		metrics.Gauge("raftlookupd_voters_alive", "Voters that are alive, as far as this replica knows.",
			metrics.Value(r.votersAlive)),
		metrics.Gauge("raftlookupd_failure_tolerance",
			"Voters that can fail before quorum is lost. Only the leader reports it.", func(show metrics.Show) {
				if r.Leadership.Term().Own {
					show(float64(r.Watcher.MayFail()))
				}
			}),
		metrics.Gauge("raftlookupd_replica_lag_entries",
			"Committed entries that another replica has not acknowledged. Only the leader reports it.",
			func(show metrics.Show) {
				if r.Leadership.Term().Own {
					for name, lag := range r.lags() {
						show(float64(lag), name)
					}
				}
			}, "name"),
		metrics.Gauge("raftlookupd_nsqds_gone", "nsqds that are offline and were not drained first.",
			metrics.Value(r.Watcher.Gone)),
		metrics.Gauge("raftlookupd_nsqds_gone_longest_seconds",
			"Longest time that an undrained nsqd has been offline, or 0.",
			metrics.Value(func() float64 { return r.Watcher.LongestGone().Seconds() })),
	}
}

func (r Replica) votersAlive() int {
	alive := 0
	for id := range r.Servers.Voters() {
		if r.Detector.LivenessOf(id).State == peers.Alive {
			alive++
		}
	}
	return alive
}

// lags returns how many committed entries each other server lacks, keyed by server name. If two
// servers share a name, as during a replacement, it reports the larger lag.
func (r Replica) lags() map[string]uint64 {
	committed, lags := r.Raft.CommitIndex(), make(map[string]uint64)
	for id := range r.Servers.ServerIDs() {
		if id != r.ID {
			known := r.Peers.Get(id)
			lags[r.Directory.NameOf(id)] = max(lags[r.Directory.NameOf(id)], committed-min(committed, known.Acked))
		}
	}
	return lags
}

func (r Replica) ofGossip() []metrics.Reading {
	return []metrics.Reading{
		metrics.Gauge("raftlookupd_gossip_members", "Replicas that gossip knows.", func(show metrics.Show) {
			count := map[string]int{}
			for _, m := range r.Members.All() {
				switch {
				case m.Alive:
					count["alive"]++
				case m.Left:
					count["left"]++
				default:
					count["dead"]++
				}
			}
			for _, state := range []string{"alive", "dead", "left"} {
				show(float64(count[state]), state)
			}
		}, "state"),
		metrics.Gauge("raftlookupd_gossip_health_score",
			"0 if this replica keeps up with gossip, higher if it is slow.",
			metrics.Value(r.Gossip.HealthScore)),
		metrics.Counter("raftlookupd_gossip_decrypt_failures_total", "Gossip messages that could not be decrypted.",
			metrics.Value(r.Gossip.Undecrypted.Load)),
	}
}
