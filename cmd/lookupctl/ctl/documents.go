package ctl

import (
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/enroll"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/shadow"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

// This file has the types that `-o json` prints. Fields are added, but neither renamed nor removed. Lists are
// sorted and never null. `status` prints the replica's answer to /cluster/status unchanged, and `snapshot restore`
// prints an api.Restored.

// Members is what `members` prints.
type Members struct {
	Asked       string       `json:"asked"`  // name of the replica that answered
	Leader      string       `json:"leader"` // "" when none is known
	Term        uint64       `json:"term"`
	CommitIndex uint64       `json:"commit_index"`
	Voters      int          `json:"voters"`
	VotersAlive int          `json:"voters_alive"`
	Quorum      int          `json:"quorum"`   // voters that must be alive for changes
	MayFail     int          `json:"may_fail"` // further voters, while changes go on
	Members     []api.Member `json:"members"`  // by name and id

	Findings []api.Finding `json:"findings"` // what is wrong, problems first
}

// Joined is what `join` prints.
type Joined struct {
	Name      string `json:"name"`
	ID        string `json:"id"`
	Role      string `json:"role"` // leader, voter or reader
	ClusterID string `json:"cluster_id"`
	Leader    string `json:"leader"`
	Already   bool   `json:"already"` // it was a member before
}

// Left is what `leave` prints.
type Left struct {
	Name    string       `json:"name"`
	ID      string       `json:"id"`       // id that it had in the cluster
	Remain  []api.Member `json:"remain"`   // by name and id
	SeenOut bool         `json:"seen_out"` // a remaining replica confirms that it has left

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
	Index    uint64        `json:"index"` // log index at which all were compared
	Agree    bool          `json:"agree"` // all gave the same answer
	Replicas []Fingerprint `json:"replicas"`
}

// Fingerprint is one replica's registry at an index.
type Fingerprint struct {
	Name        string `json:"name"`
	ID          string `json:"id"`
	HTTP        string `json:"http"`
	Index       uint64 `json:"index"`       // 0 when it did not answer
	Fingerprint string `json:"fingerprint"` // "" when it did not answer
	Verdict     string `json:"verdict"`     // same, differs, gone, or why it did not answer
}

// Topics is what `topics` prints.
type Topics struct {
	Topics []string `json:"topics"`
}

// Channels is what `channels` prints.
type Channels struct {
	Topic    string   `json:"topic"`
	Channels []string `json:"channels"`
}

// Lookup is what `lookup` prints.
type Lookup struct {
	Topic     string     `json:"topic"`
	Channels  []string   `json:"channels"`
	Producers []Producer `json:"producers"` // by node
}

// Producer is an nsqd.
type Producer struct {
	Node             string `json:"node"` // broadcast_address:http_port, as `topic tombstone` takes it
	RemoteAddress    string `json:"remote_address"`
	Hostname         string `json:"hostname"`
	BroadcastAddress string `json:"broadcast_address"`
	TCPPort          int    `json:"tcp_port"`
	HTTPPort         int    `json:"http_port"`
	Version          string `json:"version"`
	TopologyZone     string `json:"topology_zone"`
	TopologyRegion   string `json:"topology_region"`
}

// Nodes is what `nodes` prints.
type Nodes struct {
	Producers []Node         `json:"producers"` // by node
	Conflicts []api.Conflict `json:"conflicts"` // producers that nsqds on several machines claim to be
	Drained   []api.Drained  `json:"drained"`   // also those that are not connected
}

// Node is an nsqd with its topics.
type Node struct {
	Producer
	Topics []NodeTopic `json:"topics"` // by name
}

// NodeTopic is a topic of an nsqd.
type NodeTopic struct {
	Name       string `json:"name"`
	Tombstoned bool   `json:"tombstoned"`
}

// Changed is what the subcommands of `topic` and `channel` print.
type Changed struct {
	Done    string `json:"done"` // created, deleted or tombstoned
	Topic   string `json:"topic"`
	Channel string `json:"channel"` // "" for a change of a topic
	Node    string `json:"node"`    // the tombstoned producer
}

// Draining is what `drain` prints.
type Draining struct {
	Node    string `json:"node"`
	Drained bool   `json:"drained"` // false after --undo
	Empty   bool   `json:"empty"`   // --wait has seen that no messages are left
}

// Event is a line of `watch`.
type Event struct {
	Time time.Time `json:"time"` // when lookupctl noticed it
	// Event is topic_created, topic_deleted, channel_created, channel_deleted, producer_added and
	// producer_removed (of a topic, or of all for topic ""), tombstoned or tombstone_cleared.
	Event    string `json:"event"`
	Topic    string `json:"topic"`
	Channel  string `json:"channel"`
	Producer string `json:"producer"` // its node
}

// Imported is what `import` prints.
type Imported struct {
	From       []string     `json:"from"`
	DryRun     bool         `json:"dry_run"`
	Topics     ImportCounts `json:"topics"`
	Channels   ImportCounts `json:"channels"`
	Tombstones ImportCounts `json:"tombstones"`
}

// ImportCounts count the topics, channels or tombstones of an import.
type ImportCounts struct {
	Found   int `json:"found"`
	Created int `json:"created"` // in a dry run, how many would be
	Already int `json:"already"` // existed before
	// Skipped counts the others by reason: ephemeral, not_registered (the tombstone's producer does not have the topic
	// here) or refused (the name is invalid).
	Skipped map[string]int `json:"skipped"`
}

// Topology is what `export` prints.
type Topology struct {
	Topics topology.Topics `json:"topics"` // the channels of each topic
}

// Applied is what `apply` prints.
type Applied struct {
	DryRun  bool              `json:"dry_run"`
	Changes []topology.Change `json:"changes"` // by topic and channel
}

// Enrolled is what `enroll` prints.
type Enrolled struct {
	Nsqds []enroll.Nsqd `json:"nsqds"`
	Flags []string      `json:"flags"` // of nsqd
}

// Shadowed is what `shadow` prints.
type Shadowed struct {
	From        []string            `json:"from"`
	Seconds     int64               `json:"seconds"`
	Polls       int                 `json:"polls"`      // that were answered by both sides
	Unanswered  int                 `json:"unanswered"` // the others
	Safe        bool                `json:"safe"`
	Differences []shadow.Difference `json:"differences"` // by topic
}

// Saved is what `snapshot save` and `snapshot inspect` print.
type Saved struct {
	File     string          `json:"file"`
	Bytes    int64           `json:"bytes"`
	Snapshot snapfile.Header `json:"snapshot"`
}

// Version is what `version` prints.
type Version struct {
	Version string `json:"version"`
}

// Certificates is what the `tls` commands print.
type Certificates struct {
	Certificates []Certificate `json:"certificates"` // in the order of the files
}

// Certificate is one of Certificates.
type Certificate struct {
	File   string    `json:"file"`
	Name   string    `json:"name"`  // common name
	Hosts  []string  `json:"hosts"` // that it is valid for; none for a client
	CA     bool      `json:"ca"`
	Issuer string    `json:"issuer"` // common name
	From   time.Time `json:"not_before"`
	Until  time.Time `json:"not_after"`
	Valid  bool      `json:"valid"` // now
}

// TLSStatus is what `tls status` prints.
type TLSStatus struct {
	// Safe reports that -cluster-tls=require cuts off no replica, and that -tls-required cuts off no
	// known client. Clients count only if a replica has -tls-cert.
	Safe bool `json:"safe"`
	// ClusterSafe reports that -cluster-tls=require cuts off no replica.
	ClusterSafe bool         `json:"cluster_safe"`
	Replicas    []ReplicaTLS `json:"replicas"` // by name and id
	// PlainClients lists the clients that used plain HTTP within --since, most recent first.
	PlainClients []api.PlainClient `json:"plain_clients"`
}

// ReplicaTLS is one of the replicas of TLSStatus.
type ReplicaTLS struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	api.ClusterTLS
	// HTTPS is off, optional or required. It is off without -tls-cert, and for releases before 0.4.0.
	HTTPS string `json:"https"`
	Lacks string `json:"lacks"` // what to do before TLS may be required; "" for nothing
}

// Token is what `token create` prints.
type Token struct {
	Token string `json:"token"` // shown only here
	Entry string `json:"entry"` // TOML for the auth file
}

// Entries is what `token list` prints.
type Entries struct {
	Entries []AuthEntry `json:"entries"` // in the order of the file
}

// AuthEntry is one of Entries.
type AuthEntry struct {
	Name    string    `json:"name"`
	Kind    string    `json:"kind"`   // token, certificate, network or anonymous
	May     []string  `json:"may"`    // permissions
	Topics  []string  `json:"topics"` // patterns; empty for all topics
	Until   time.Time `json:"not_after"`
	Expired bool      `json:"expired"`
}
