package peers

import (
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Stats describes a replica's part in Raft to another replica.
type Stats struct {
	ID            string `json:"id"`
	Cluster       string `json:"cluster"`         // id of its cluster, "" for none
	HasState      bool   `json:"has_state"`       // its log or a snapshot has an entry
	LastIndex     uint64 `json:"last_index"`      // of its log
	LastTerm      uint64 `json:"last_term"`       // of the entry at LastIndex
	AppliedIndex  uint64 `json:"applied_index"`   // applied to its registry
	LastContactMS int64  `json:"last_contact_ms"` // as in api.Status
	Leader        bool   `json:"leader"`
	LedMS         int64  `json:"led_ms"`      // as in api.Member
	Divergences   int64  `json:"divergences"` // as in api.Status
	WriteMS       int64  `json:"write_ms"`    // storage.DiskWatch.WriteTime
	Unready       string `json:"unready"`     // why it is not ready, "" if it is

	// Objection says why a blank replica must not be a founder of a new cluster now. It is "" if it may.
	Objection string `json:"objection,omitempty"`

	RaftTimeoutMS int64            `json:"raft_timeout_ms"`
	RoundTripsMS  map[string]int64 `json:"round_trips_ms"` // to other replicas, by id; rounded up

	TLS api.ClusterTLS `json:"tls"`
	Key string         `json:"key"` // as in api.Member

	Report findings.Report `json:"report"`           // only for members of the cluster
	AgeMS  int64           `json:"age_ms,omitempty"` // since it said that; only in About
	// what it has just heard of the replicas that it was asked about, by id
	About map[string]Stats `json:"about,omitempty"`
}

// IsSlow reports whether the disk of the replica is slow.
func (s Stats) IsSlow() bool { return s.WriteMS >= storage.SlowWrite.Milliseconds() }
