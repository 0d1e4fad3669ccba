package api

import (
	"time"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// Restored says what a restore has changed.
type Restored struct {
	TopicsCreated   int    `json:"topics_created"`
	ChannelsCreated int    `json:"channels_created"`
	TopicsRemoved   int    `json:"topics_removed"`
	ChannelsRemoved int    `json:"channels_removed"`
	TopicsKept      int    `json:"topics_kept"`   // not in the file, but a living nsqd has them
	ChannelsKept    int    `json:"channels_kept"` // likewise
	Index           uint64 `json:"index"`         // of the registry, when all of it was done
}

// Addresses are where a replica can be reached, each host:port, "" when it does not listen.
type Addresses struct {
	TCP     string `json:"tcp"`
	HTTP    string `json:"http"`
	Cluster string `json:"cluster"`
	Gossip  string `json:"gossip"`
}

// Status is the answer of /cluster/status.
type Status struct {
	Name       string `json:"name"`
	ID         string `json:"id"`
	Version    string `json:"version"`
	ClusterID  string `json:"cluster_id"`
	Role       Role   `json:"role"`
	Reader     bool   `json:"reader"` // it was started not to vote
	Leader     string `json:"leader"`
	Term       uint64 `json:"term"`
	Ready      bool   `json:"ready"`
	Reason     string `json:"reason"`      // why it is not ready
	WaitingFor string `json:"waiting_for"` // why it is not part of a cluster
	Progress
	Incarnation uint64         `json:"incarnation"`
	Divergences int64          `json:"divergences"` // checkpoints that the registry did not match, since the start
	Addresses   Addresses      `json:"addresses"`
	Registry    RegistryStatus `json:"registry"`
	Members     []Member       `json:"members"`
	// Replaces lists the HTTP addresses of the nsqlookupds that this replica has seen on -join
	// machines that have not joined the cluster yet.
	Replaces []string `json:"replaces,omitempty"`
	Verdict
}

// Verdict says how the cluster is. Package findings makes it.
type Verdict struct {
	Findings     []Finding `json:"findings"`      // what is wrong, problems first
	LeaderlessMS int64     `json:"leaderless_ms"` // since no leader is known, 0 with one
	Voting       Voting    `json:"voting"`
	Summary      Summary   `json:"summary"`
}

// Voting says whether changes can be committed, and how many more voters may fail.
type Voting struct {
	Voters  int `json:"voters"`
	Able    int `json:"able"`     // voters that could lead now, see Fitness.CannotLead
	Needed  int `json:"needed"`   // for each change
	MayFail int `json:"may_fail"` // voters without which changes go on, whichever they are
	// Critical has the names of the voters that must not be stopped, because changes would stop too.
	Critical []string `json:"critical"`
}

// Summary says in two sentences how the cluster is.
type Summary struct {
	Severity Severity `json:"severity"` // of the worst finding, "" for none
	Title    string   `json:"title"`
	Text     string   `json:"text"`
}

// Progress says how much of the log a replica has.
type Progress struct {
	CommitIndex  uint64 `json:"commit_index"`
	AppliedIndex uint64 `json:"applied_index"`
	// since it was last known to have caught up; 0 on the leader, -1 when never
	LastContactMS int64 `json:"last_contact_ms"`
}

// Finding is something that is wrong, or will be. Those in the status are the same at every
// replica. Package findings makes them.
type Finding struct {
	Severity Severity `json:"severity"`
	Check    string   `json:"check,omitempty"` // the check of lookupctl doctor that has found it; the status has none
	Kind     string   `json:"kind"`            // such as slow_disk
	Where    []string `json:"where"`           // names of the replicas
	// that the text names; only clients that may read all of them see the finding
	Topics []string  `json:"topics"`
	Since  time.Time `json:"since,omitzero"` // when it was first found; only the status has it
	What   string    `json:"what"`
	Why    string    `json:"why"` // why it matters
	Do     string    `json:"do"`  // what to do; commands stand between backticks
}

// History is the answer of /cluster/history.
type History struct {
	Index   uint64           `json:"index"`   // of the registry; no record up to it will be added
	Records []history.Record `json:"records"` // oldest first
}

// RegistryStatus says what the registry holds.
type RegistryStatus struct {
	Index       uint64 `json:"index"`
	Fingerprint string `json:"fingerprint"`
	Topics      int    `json:"topics"`
	Channels    int    `json:"channels"`
	Producers   int    `json:"producers"`
	Sessions    int    `json:"sessions"` // without orphans
	Orphans     int    `json:"orphans"`
	Tombstones  int    `json:"tombstones"`
	Pending     int    `json:"pending"` // changes of this replica that are not applied
	// reads include the pending changes, because no majority commits them
	Overlay bool `json:"overlay"`
	// the format of log entries in force; release 0.2.0 has only log_level
	EntryFormat uint64 `json:"entry_format,omitzero"`
	LogLevel    uint64 `json:"log_level"` // the same, for programs that know this name
	// WithoutChannels counts the nsqds that did not get the channels of their last new topic from this replica. They do
	// not follow to HTTPS, or may not read.
	WithoutChannels int `json:"nsqds_without_channels"`
	// Conflicts lists the producers that nsqds on several machines claim to be. Consumers find only one of these.
	Conflicts []Conflict `json:"conflicts"`
}

// Conflict is a producer with nsqds on several machines.
type Conflict struct {
	Producer string  `json:"producer"` // broadcast_address:tcp_port
	Claims   []Claim `json:"claims"`   // one for each machine
}

// Claim is one of the nsqds of a Conflict.
type Claim struct {
	Hostname      string `json:"hostname"`
	RemoteAddress string `json:"remote_address"`
	Replica       string `json:"replica"` // name of the replica that it is connected to
}

// Member is a replica as the one that is asked sees it.
type Member struct {
	Name         string `json:"name"`
	ID           string `json:"id"`
	Role         Role   `json:"role"`
	Alive        bool   `json:"alive"`
	Health       Health `json:"health"`
	AppliedIndex uint64 `json:"applied_index"`
	// entries behind the newest that is known; 0 also when it does not answer
	Lag uint64 `json:"lag"`
	// since it was last known to have caught up; 0 on the leader, -1 when that is not known
	LastContactMS int64     `json:"last_contact_ms"`
	Divergences   int64     `json:"divergences"` // checkpoints that its registry did not match, since its start
	Version       string    `json:"version"`
	EntryFormat   uint64    `json:"entry_format,omitzero"` // newest format of log entries that it is known to know
	LogLevel      uint64    `json:"log_level"`             // the same, for programs that know this name
	GoneMS        int64     `json:"gone_ms"`               // since it does not answer, 0 when it lives
	Leaving       bool      `json:"leaving"`               // or it has left, and waits to be told to join
	Addresses     Addresses `json:"addresses"`

	// WithoutQuorum is its -without-quorum, or empty if that is not known.
	WithoutQuorum WithoutQuorum `json:"without_quorum,omitempty"`
	// LookupsFail reports that the replica rejects lookups at its default consistency level.
	LookupsFail bool `json:"lookups_fail,omitempty"`

	LedMS      int64      `json:"led_ms"` // for how long it has been the leader, 0 for others
	ClusterTLS ClusterTLS `json:"cluster_tls"`
	ClientTLS  ClientTLS  `json:"client_tls,omitzero"`
	// fingerprint of the key with which it proves to be part of the cluster, "" without one
	Key string `json:"key"`
	Fitness
}

// Fitness says how fast a replica is, and whether it could lead.
type Fitness struct {
	WriteMS     int64 `json:"write_ms"`      // how long a write of its log takes
	RoundTripMS int64 `json:"round_trip_ms"` // of a message from the replica that is asked, rounded up; 0 if not known
	// why it could not win an election in time, "" if it could; see findings.CannotLead
	CannotLead string `json:"cannot_lead"`
}

// ClusterTLS says how a replica connects to others. One that does not answer has only a Mode, as it
// was heard last. Release 0.1.0 has none.
type ClusterTLS struct {
	Mode   TLSMode   `json:"mode"`
	Cert   string    `json:"certificate"` // common name of its certificate
	Issuer string    `json:"issuer"`      // likewise
	Until  time.Time `json:"not_after"`
	Plain  int       `json:"plain"` // replicas that it has a connection with that is not encrypted
}
