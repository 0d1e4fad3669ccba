package peers

import (
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/health"
)

// Stats is the state that a replica reports to other replicas.
type Stats struct {
	ID string `json:"id"`
	// Cluster is the ID of the replica's cluster, or "".
	Cluster string `json:"cluster"`
	// HasState is true if the replica's log or a snapshot contains an entry.
	HasState bool `json:"has_state"`
	// LastIndex and LastTerm describe the last entry in the replica's log or newest snapshot.
	LastIndex uint64 `json:"last_index"`
	LastTerm  uint64 `json:"last_term"`
	// AppliedIndex is the last entry that the replica's registry has applied.
	AppliedIndex uint64 `json:"applied_index"`
	// LastContactMS, LedMS and Divergences are defined as in api.Member.
	LastContactMS int64 `json:"last_contact_ms"`
	Leader        bool  `json:"leader"`
	LedMS         int64 `json:"led_ms"`
	Divergences   int64 `json:"divergences"`
	// WriteMS is the replica's disk latency. See storage.DiskWatch.WriteTime.
	WriteMS int64 `json:"write_ms"`
	// CommitMS is defined as in api.Member.
	CommitMS float64 `json:"commit_ms,omitzero"`
	// Unready explains why the replica is not ready. It is empty if the replica is ready.
	Unready string `json:"unready"`

	// Objection explains why a replica without a cluster will not take part in bootstrapping one
	// now. It is empty if the replica is willing.
	Objection string `json:"objection,omitempty"`
	// Awaits names the replicas without which a replica will not take part in bootstrapping a cluster.
	Awaits []string `json:"awaits,omitempty"`

	RaftTimeoutMS int64 `json:"raft_timeout_ms"`
	// RoundTripsMS maps the IDs of other replicas to their round-trip times, rounded up.
	RoundTripsMS map[string]int64 `json:"round_trips_ms"`

	TLS api.ClusterTLS `json:"tls"`
	// Key is the fingerprint of the key with which the replica authenticates.
	Key string `json:"key"`

	// Report is sent only to members of the cluster.
	Report diag.Report `json:"report"`
	// AgeMS is the age of these Stats. It is set only in the values of About, and in Seen.Last.
	AgeMS int64 `json:"age_ms,omitempty"`
	// About maps replica IDs to the Stats that this replica has recently received from them. The
	// map covers only the replicas that the caller asked about.
	About map[string]Stats `json:"about,omitempty"`
}

// Assess returns the first-hand verdict on a replica that has responded with these Stats. The argument
// is the end of the leader's log.
func (s Stats) Assess(newest uint64) health.Verdict {
	return health.Assess(health.Facts{
		Responds:  true,
		Unready:   s.Unready,
		Lag:       health.Lag(s.LastIndex, newest),
		WriteTime: time.Duration(s.WriteMS) * time.Millisecond,
		DiskFault: s.Report.HasDiskFault(),
	})
}
