package diag

import (
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Report is the information that a replica publishes about itself, in addition to its api.Member.
// Replicas of different releases exchange reports, so fields may be added but never changed or
// removed.
type Report struct {
	// Fault is the kind of finding that explains why the replica is not ready. It is empty if the
	// replica is ready, or if no kind fits.
	Fault    string `json:"fault,omitempty"`
	UptimeMS int64  `json:"uptime_ms"`
	// ClockMS is the replica's wall clock as Unix time in milliseconds.
	ClockMS  int64  `json:"clock_ms"`
	DataPath string `json:"data_path,omitempty"`
	// Temporary reports that the data path is deleted when the process exits.
	Temporary bool `json:"temporary"`

	// HTTPUntil is the earliest expiry in the chain of the certificate that the replica presents to
	// clients. If that is a CA's, HTTPExpiringCA names it.
	HTTPUntil      time.Time `json:"http_until,omitzero"`
	HTTPExpiringCA string    `json:"http_expiring_ca,omitempty"`
	// HTTPIgnoredCA names a CA in that certificate's file that is not valid now, but that clients may not need.
	HTTPIgnoredCA string `json:"http_ignored_ca,omitempty"`

	OpenFiles uint64 `json:"open_files,omitempty"`
	// MaxFiles is the limit on open files, or zero if it is unknown.
	MaxFiles uint64 `json:"max_files,omitempty"`
	// SilentFor is how long DNS has been unresponsive, in milliseconds.
	SilentFor int64 `json:"names_silent_ms,omitempty"`
	// Commit tells whether the replica can commit.
	Commit api.Commit `json:"commit,omitzero"`
	// PendingMS repeats Commit.PendingMS for the findings of 1.5.0, and can go in the release after 1.6.0.
	PendingMS int64 `json:"pending_ms,omitempty"`
	// Overlay reports that the replica serves its overlay because its commits have been in trouble for 2 s.
	Overlay bool `json:"overlay,omitempty"`
	// UncoveredAddress is the broadcast address, if nsqds are redirected to HTTPS there and the replica's
	// certificate does not cover it.
	UncoveredAddress string `json:"uncovered_address,omitempty"`
	// Lacking counts the nsqds that failed to fetch the channels of a new topic from the replica.
	Lacking int `json:"lacking,omitempty"`
	// Repair describes the replica's repair of missing channels.
	Repair Repair `json:"repair,omitzero"`

	// ConnectFailures holds, by replica ID, the reason why this replica cannot connect to a peer.
	// The reason is a kind of finding, or one of the constants Silent, Expired and SeenExpired.
	ConnectFailures map[string]string `json:"refused,omitempty"`
	Deleted         []Deleted         `json:"deleted,omitempty"`
	// DeletedChannels is apart from Deleted, because 1.5 would take each entry for a deleted topic.
	DeletedChannels []Deleted `json:"deleted_channels,omitempty"`
	// GossipKeys holds the fingerprints of the replica's gossip keys, starting with the one that encrypts. It is
	// empty if gossip is not encrypted.
	GossipKeys []string `json:"gossip_keys,omitzero"`

	// FoundLeader reports that the replica is waiting to join a cluster whose leader it has reached. Only
	// the replica itself uses it.
	FoundLeader bool `json:"-"`
	// LookupsFail reports that the replica rejects lookups at its default consistency level.
	LookupsFail bool `json:"lookups_fail,omitempty"`
	// Partial reports that the replica does not count on seeing all nsqds, and so stands aside when it cannot commit.
	Partial bool `json:"partial,omitempty"`
	// WithoutQuorum is the replica's -without-quorum.
	WithoutQuorum api.WithoutQuorum `json:"without_quorum,omitempty"`
	// BootstrapExpect is the replica's -bootstrap-expect.
	BootstrapExpect int `json:"bootstrap_expect,omitempty"`
	// NoJoin reports that the replica was started without -join.
	NoJoin bool `json:"no_join,omitempty"`
	// RestartLoops holds, by ID, the peers that this replica has observed restarting repeatedly.
	RestartLoops map[string]RestartLoop `json:"restart_loops,omitempty"`
	Strays       []Stray                `json:"strays,omitempty"`
	Turnover     Turnover               `json:"turnover,omitzero"`
	// HTTPFrom and ClusterFrom are the certs.Validity.From of the replica's certificates. The first is
	// presented to clients, and the second to other replicas.
	HTTPFrom    time.Time `json:"http_from,omitzero"`
	ClusterFrom time.Time `json:"cluster_from,omitzero"`

	// LastBackup is the time of the last backup of the cluster that the replica knows of.
	LastBackup time.Time `json:"last_backup,omitzero"`
	// BackupMaxAgeMS is the replica's -backup-max-age.
	BackupMaxAgeMS int64 `json:"backup_max_age_ms,omitempty"`

	// AuthChecksum identifies the loaded entries of the auth file, or is NoAuthFile.
	AuthChecksum string `json:"auth_checksum,omitempty"`
	// ExpiringNetworks and ExpiringCredentials describe some of the auth entries that expire within a week.
	ExpiringNetworks    []string `json:"expiring_networks,omitempty"`
	ExpiringCredentials []string `json:"expiring_credentials,omitempty"`
	// Unauthorized lists the clients that got 401 most often in the last minutes.
	Unauthorized []UnauthorizedClient `json:"unauthorized,omitempty"`

	ClientTLS  api.ClientTLS `json:"client_tls,omitzero"`
	Conditions []Condition   `json:"conditions,omitempty"`
}

// NoAuthFile is the Report.AuthChecksum of a replica without -auth-file.
const NoAuthFile = "none"

// HasDiskFault reports whether the replica is unready because its disk takes no writes.
func (r Report) HasDiskFault() bool {
	return r.Fault == DiskFull || r.Fault == DiskFailed || r.Fault == SlowDisk
}

// These values of Report.ConnectFailures describe symptoms rather than kinds of findings.
// Diagnosing their cause requires the reports of several replicas.
const (
	// Silent means that the peer does not respond, and nothing shows whether it is still running.
	Silent = "silent"
	// Expired means that the peer's certificate is expired or not yet valid by the reporter's clock.
	Expired = "expired"
	// SeenExpired means that the reporter's certificate is expired or not yet valid by the peer's clock.
	SeenExpired = "seen_expired"
)

// Deleted is a topic or channel that was deleted from the registry while an nsqd still holds it. The nsqd registers
// it again only when it reconnects.
type Deleted struct {
	Topic   string `json:"topic"`
	Channel string `json:"channel,omitempty"`
	// Nsqd is the nsqd's broadcast address and HTTP port.
	Nsqd string `json:"nsqd"`
	// Name is the nsqd's broadcast address and TCP port, which is how nsqds are displayed.
	Name string `json:"name,omitempty"`
	// More reports that further nsqds hold it, but are not listed.
	More bool `json:"more,omitempty"`
}

// UnauthorizedClient counts the 401 responses of one replica to one IP address.
type UnauthorizedClient struct {
	Address string `json:"address"`
	Count   int    `json:"count"`
}

// RestartLoop describes a replica that keeps restarting, as another replica observes it.
type RestartLoop struct {
	Starts   uint64 `json:"starts"`
	WithinMS int64  `json:"within_ms"`
}

// Stray is a replica that used to be in the same cluster as the replica that reports it, and now
// runs under the same ID in another cluster. Only "raftlookupd recover" moves an ID to another
// cluster, so an unrelated cluster that merely reuses an address is never mistaken for a stray.
type Stray struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Turnover records the replicas that came and went without replacing each other. The leader keeps
// the record, and the other replicas copy it.
type Turnover struct {
	// Missed lists the replicas that the leader removed by itself and that nothing has replaced,
	// oldest first.
	Missed []Transition `json:"missed,omitempty"`
	// Added lists the replicas that did not fill the place of a missed one, oldest first.
	Added []Transition `json:"added,omitempty"`
}

// Transition is the addition or removal of one replica.
type Transition struct {
	ID     string    `json:"id"`
	Name   string    `json:"name"`
	Reader bool      `json:"reader,omitempty"`
	At     time.Time `json:"at"`
	// Namesake marks an added replica that took the place of a dead one with the same name.
	Namesake bool `json:"namesake,omitempty"`
}
