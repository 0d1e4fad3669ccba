package ctl

import (
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/conformance"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/doctor"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/shadow"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

// The types in this file define the output of `-o json`. Fields may be added, but never renamed or
// removed. Lists are sorted and never null. `status` prints the /cluster/status response unchanged,
// and `snapshot restore` prints an api.RestoreReport.

// Documents returns one value of each type that -o json prints. The reference is checked against them.
func Documents() []any {
	return []any{
		Members{}, Verified{}, client.Topics{}, client.Channels{}, client.Lookup{}, Nodes{}, OfflineNsqds{},
		api.Undeleted{}, Event{}, history.Record{}, Changed{}, Draining{}, Imported{}, Topology{}, Applied{},
		Enrolled{}, Shadowed{}, Joined{}, Left{}, Removed{}, Transferred{}, Saved{}, api.RestoreReport{},
		Certificates{}, TLSStatus{}, api.Keyring{}, Token{}, Entries{}, Version{}, doctor.Report{},
		doctor.Restart{}, conformance.Verdict{}, api.Queues{},
	}
}

// Members is what `members` prints.
type Members struct {
	Asked       string       `json:"asked"`  // name of the replica that responded
	Leader      string       `json:"leader"` // "" when none is known
	Term        uint64       `json:"term"`
	CommitIndex uint64       `json:"commit_index"`
	Voters      int          `json:"voters"`
	VotersAlive int          `json:"voters_alive"`
	Quorum      int          `json:"quorum"`   // voters needed to commit a write
	MayFail     int          `json:"may_fail"` // further voter failures that the cluster tolerates
	Members     []api.Member `json:"members"`  // sorted by name and ID

	Findings []api.Finding `json:"findings"` // most severe first
}

// Joined is what `join` prints.
type Joined struct {
	Name      string `json:"name"`
	ID        string `json:"id"`
	Role      string `json:"role"` // leader, voter or reader
	ClusterID string `json:"cluster_id"`
	Leader    string `json:"leader"`
	// true if the replica was already a member
	Already bool `json:"already"`
}

// Left is what `leave` prints.
type Left struct {
	Name string `json:"name"`
	// the replica's former ID in the cluster
	ID      string       `json:"id"`
	Remain  []api.Member `json:"remain"`   // sorted by name and ID
	SeenOut bool         `json:"seen_out"` // true if a remaining replica confirmed the leave

	Removed []api.RemovedReplica `json:"removed,omitempty"` // dead voters that --force removed first
}

// Removed is what `remove` prints.
type Removed struct {
	Name string `json:"name"`
	ID   string `json:"id"`
}

// Transferred is what `transfer` prints.
type Transferred struct {
	Leader string `json:"leader"`
}

// Verified is what `verify` prints.
type Verified struct {
	Index    uint64        `json:"index"` // log index of the comparison
	Agree    bool          `json:"agree"` // true if every replica returned the same fingerprint
	Replicas []Fingerprint `json:"replicas"`
}

// Fingerprint is the result of verify for one replica.
type Fingerprint struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	HTTP string `json:"http"`
	// 0 if the replica did not respond
	Index uint64 `json:"index"`
	// empty if the replica did not respond
	Fingerprint string `json:"fingerprint"`
	// same, differs, gone, or why the replica did not respond
	Verdict string `json:"verdict"`

	// down is true if the cluster considers the replica to be down.
	down bool
}

// Nodes is what `nodes` prints.
type Nodes struct {
	Producers []client.Node  `json:"producers"` // sorted by node
	Conflicts []api.Conflict `json:"conflicts"` // addresses that several nsqds advertise
	Drained   []api.Drained  `json:"drained"`   // includes disconnected nsqds
}

// Changed is what the subcommands of `topic` and `channel` print.
type Changed struct {
	Done    string `json:"done"` // created, deleted, tombstoned, or "would delete" after --dry-run
	Topic   string `json:"topic"`
	Channel string `json:"channel"` // empty for a change to a topic
	Node    string `json:"node"`    // the tombstoned producer
	// Nsqds names the nsqds on which --from-nsqds has deleted it.
	Nsqds []string `json:"nsqds,omitzero"`
	// Messages counts what --from-nsqds has deleted there. For a topic, each channel's copy counts.
	Messages *int64 `json:"messages,omitzero"`
}

// Draining is what `drain` prints.
type Draining struct {
	Node    string `json:"node"`
	Drained bool   `json:"drained"` // false after --undo, and if the nsqd was retired
	Retired bool   `json:"retired"` // true if the nsqd had stopped; it is not drained when it starts
	Empty   bool   `json:"empty"`   // true if --wait saw that no messages remain
}

// Event is a line of `watch`.
type Event struct {
	// when lookupctl noticed the event
	Time time.Time `json:"time"`
	// Event is one of topic_created, topic_deleted, channel_created, channel_deleted,
	// producer_added, producer_removed, tombstoned and tombstone_cleared. A producer event with an
	// empty Topic refers to the nsqd as a whole.
	Event    string `json:"event"`
	Topic    string `json:"topic"`
	Channel  string `json:"channel"`
	Producer string `json:"producer"` // broadcast_address:http_port
}

// Imported is what `import` prints.
type Imported struct {
	From       []string     `json:"from"`
	DryRun     bool         `json:"dry_run"`
	Topics     ImportCounts `json:"topics"`
	Channels   ImportCounts `json:"channels"`
	Tombstones ImportCounts `json:"tombstones"`
}

// ImportCounts counts the topics, channels or tombstones of an import.
type ImportCounts struct {
	Found   int `json:"found"`
	Created int `json:"created"` // in a dry run, the number that would be created
	Already int `json:"already"` // the number that already existed
	// Skipped counts the remaining items by reason: ephemeral, not_registered (the tombstone's
	// producer has not registered the topic in this cluster) or refused (the name is invalid).
	Skipped map[string]int `json:"skipped"`
}

// Topology is what `export` prints.
type Topology struct {
	Topics topology.Topics `json:"topics"` // the channels of each topic
}

// Applied is what `apply` prints.
type Applied struct {
	DryRun  bool              `json:"dry_run"`
	Changes []topology.Change `json:"changes"` // sorted by topic and channel
}

// Enrolled is what `enroll` prints.
type Enrolled struct {
	Nsqds []nsqds.AddressChange `json:"nsqds"`
	Flags []string              `json:"flags"` // nsqd flags that make the change permanent, unless they may not work
}

// Shadowed is what `shadow` prints.
type Shadowed struct {
	From        []string            `json:"from"`
	Seconds     int64               `json:"seconds"`
	Polls       int                 `json:"polls"`      // polls to which both sides responded
	FailedPolls int                 `json:"unanswered"` // polls that failed
	Safe        bool                `json:"safe"`
	Differences []shadow.Difference `json:"differences"` // sorted by topic
}

// Saved is what `snapshot save` and `snapshot inspect` print.
type Saved struct {
	File     string          `json:"file"`
	Bytes    int64           `json:"bytes"`
	Snapshot snapfile.Header `json:"snapshot"`
	// Drained is set only by inspect.
	Drained []api.Drained `json:"drained,omitempty"`
}

// Version is what `version` prints.
type Version struct {
	Version string `json:"version"`
}

// Certificates is what the `tls` commands print.
type Certificates struct {
	Certificates []Certificate `json:"certificates"` // in the order of the files
}

// Certificate describes one certificate in a file.
type Certificate struct {
	File   string    `json:"file"`
	Name   string    `json:"name"`  // common name
	Hosts  []string  `json:"hosts"` // empty for a client certificate
	CA     bool      `json:"ca"`
	Issuer string    `json:"issuer"` // common name
	From   time.Time `json:"not_before"`
	Until  time.Time `json:"not_after"` // earliest expiry in its chain, as far as the files hold it
	Valid  bool      `json:"valid"`     // true if it and its chain are valid now
	// ExpiringCA is the name of the CA that expires at not_after. It is absent if the certificate expires first.
	ExpiringCA string `json:"expiring_ca,omitempty"`
}

// TLSStatus is what `tls status` prints.
type TLSStatus struct {
	// Safe is true if TLS can be required everywhere: -cluster-tls=require would cut off no replica,
	// and -tls-required would cut off no known client. Clients count only if a replica has -tls-cert.
	Safe bool `json:"safe"`
	// ClusterSafe is true if -cluster-tls=require would cut off no replica.
	ClusterSafe bool `json:"cluster_safe"`
	// SafeWithCA is like Safe, but assumes that the clients that follow a redirect trust the CA.
	SafeWithCA bool `json:"safe_with_ca"`
	// HTTPSSafe is like SafeWithCA, but judges only -tls-required. It is false if no replica has -tls-cert.
	HTTPSSafe bool         `json:"https_safe"`
	Replicas  []ReplicaTLS `json:"replicas"` // sorted by name and ID
	// PlainClients lists the clients that used plain HTTP within --since, most recent first.
	PlainClients []api.PlainClient `json:"plain_clients"`
	// RedirectTargets lists the addresses to which -tls-required redirects clients and nsqds.
	RedirectTargets []RedirectTarget `json:"redirect_targets"`
}

// RedirectTarget is the result of trying HTTPS at one address.
type RedirectTarget struct {
	Address string      `json:"address"` // host:port
	Result  ProbeResult `json:"result"`  // ok, failed or unchecked
	Cause   string      `json:"cause"`   // why the result is not ok
}

// ReplicaTLS describes the TLS settings of one replica.
type ReplicaTLS struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	api.ClusterTLS
	// HTTPS is off, optional or required. The value is off without -tls-cert.
	HTTPS string `json:"https"`
	Lacks string `json:"lacks"` // what to do before requiring TLS, if anything
	// HTTPSLacks is like Lacks, but only for -tls-required.
	HTTPSLacks string `json:"https_lacks"`
}

// Token is what `token create` prints.
type Token struct {
	Token string `json:"token"` // cannot be recovered later
	Entry string `json:"entry"` // TOML for the auth file
}

// Entries is what `token list` prints.
type Entries struct {
	Entries []AuthEntry `json:"entries"` // in the order of the file
}

// AuthEntry describes one entry of an auth file.
type AuthEntry struct {
	Name    string    `json:"name"`
	Kind    string    `json:"kind"`   // token, certificate, network or anonymous
	May     []string  `json:"may"`    // permissions
	Topics  []string  `json:"topics"` // patterns; empty for all topics
	Until   time.Time `json:"not_after"`
	Expired bool      `json:"expired"`
}
