package findings

import (
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Report is what a replica says of itself, besides what api.Member has. Other replicas get it, so
// fields are only added.
type Report struct {
	// kind of finding that says why it is not ready; "" if it is, or for another reason
	Fault     string `json:"fault,omitempty"`
	UptimeMS  int64  `json:"uptime_ms"` // since its start
	ClockMS   int64  `json:"clock_ms"`  // its wall clock, since 1970
	DataPath  string `json:"data_path,omitempty"`
	Temporary bool   `json:"temporary"` // its data path ends with its process

	HTTPUntil time.Time `json:"http_until,omitzero"` // end of its certificate for clients
	OpenFiles uint64    `json:"open_files,omitempty"`
	MaxFiles  uint64    `json:"max_files,omitempty"`       // that it may open; 0 if not known
	SilentFor int64     `json:"names_silent_ms,omitempty"` // since name servers do not answer, in milliseconds
	// since none of its changes has been committed, though some wait
	PendingMS int64 `json:"pending_ms,omitempty"`
	Overlay   bool  `json:"overlay,omitempty"` // lookups there include what no majority has committed
	Lacking   int   `json:"lacking,omitempty"` // nsqds that did not get the channels of a new topic from it

	// by id: why it cannot connect to other replicas; a kind of finding, or one of the reasons below
	Refused map[string]string `json:"refused,omitempty"`
	Deleted []Deleted         `json:"deleted,omitempty"`

	// LookupsFail reports that the replica rejects lookups at its default consistency level.
	LookupsFail bool `json:"lookups_fail,omitempty"`
	// WithoutQuorum is its -without-quorum. It is empty before release 0.4.0.
	WithoutQuorum api.WithoutQuorum `json:"without_quorum,omitempty"`
	// RestartLoops holds the replicas that this one sees restarting, by id.
	RestartLoops map[string]RestartLoop `json:"restart_loops,omitempty"`
	Strays       []Stray                `json:"strays,omitempty"`
	// HTTPFrom and ClusterFrom are when its certificates for clients and replicas became valid.
	HTTPFrom    time.Time `json:"http_from,omitzero"`
	ClusterFrom time.Time `json:"cluster_from,omitzero"`

	ClientTLS  api.ClientTLS `json:"client_tls,omitzero"`
	Conditions []Condition   `json:"conditions,omitempty"`
}

// Reasons in Report.Refused that are no kinds of findings, because more than one replica must tell what is wrong.
const (
	Silent = "silent" // nothing tells whether the other replica lives
	// the certificate of the other one has expired or is not valid yet, by the clock of this one
	Expired     = "expired"
	SeenExpired = "seen_expired" // the same the other way round
)

// Deleted is a topic that was deleted in the registry, but not at an nsqd, which does not register it again.
type Deleted struct {
	Topic string `json:"topic"`
	Nsqd  string `json:"nsqd"`           // broadcast_address:http_port
	More  bool   `json:"more,omitempty"` // other nsqds have it too, and the replica does not name them
}
