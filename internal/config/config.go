package config

import (
	"errors"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/tuning"
)

// ErrVersion is returned by Parse after it has printed the version.
var ErrVersion = errors.New("version shown")

// Config holds every setting. Get one from Parse or Default.
type Config struct {
	Lookup
	Security Security
	Log      Log
	Replica
	Membership
	Timing
	given
}

// Lookup holds the settings of the protocols that NSQ's programs speak.
type Lookup struct {
	TCPAddress       string // host:port
	HTTPAddress      string // host:port
	BroadcastAddress string // host
	Nsqds            Nsqds
}

// Nsqds holds the settings of how a replica treats its nsqds.
type Nsqds struct {
	CreateChannels bool // create at them the channels that they lack
}

// Security holds the settings of who may connect to the ports for clients and nsqds, and do what.
// Files are PEM files unless said otherwise; a number of 0 means no limit.
type Security struct {
	Cert       string // without it, there is no TLS
	Key        string
	CA         string // CAs of client certificates
	ClientAuth string // "", request, require, require-verify
	Required   string // false, true, all, or tcp-https, which means all
	MinVersion string // tls1.0 to tls1.3

	AuthFile                 string   // TOML file, see package auth; "" for none
	NetworksFile             string   // TOML file, see package networks; "" for none
	AllowNsqd                []string // networks; none for all
	ProxyProtocolFrom        []string // networks of proxies before TCPAddress; none for no PROXY protocol
	MaxTopics                int
	MaxChannelsPerTopic      int
	MaxRegistrationsPerNsqd  int // topics and channels
	MaxConnections           int // on each of the two ports
	MaxConnectionsPerAddress int // likewise
	MaxWatches               int // streams of /watch and reads that wait
}

// RequiresClientCertificate reports whether TLS clients without a certificate are rejected.
func (s Security) RequiresClientCertificate() bool {
	return s.ClientAuth == "require" || s.ClientAuth == "require-verify"
}

// Log holds the settings of the log. Level and format are in lower case.
type Log struct {
	Level  string // debug, info, warn, error, fatal
	Format string // text, json
	Prefix string

	Warnings []string // for its first lines: what Parse has accepted, but may not be what the operator wanted
}

// Replica holds the settings that differ between the replicas of a cluster.
type Replica struct {
	Name     string // one that is stored in the data path overrides it, unless it is given
	DataPath string
	Reader   bool
}

// Membership holds the settings with which replicas find and reach each other.
type Membership struct {
	ClusterAddress          string // host:port
	ClusterAdvertiseAddress string // host[:port]; without a port: that of ClusterAddress
	GossipAddress           string // host:port
	GossipAdvertiseAddress  string // host[:port]; without a port: that of GossipAddress
	Join                    []string
	BootstrapExpect         int
	ClusterTLS              ClusterTLS
}

// ClusterTLS holds the settings that protect what replicas send to each other. All files but GossipKeys are PEM files.
type ClusterTLS struct {
	Mode api.TLSMode
	CA   string // CAs that sign the certificates of replicas
	Cert string
	Key  string
	Name string // certificates of replicas are valid for replica.Name

	GossipKeys string // file with keys, one a line, in base64
}

// Timing holds the limits that decide when an answer is OK, and when a replica or an nsqd counts as lost.
type Timing struct {
	RegisterWindow int // changes of a session that may be answered OK before their commit
	Reads          Reads
	tuning.Settings
}

// Reads holds the settings that decide what reads return.
type Reads struct {
	Consistency   string // a level of package consistency
	WithoutQuorum api.WithoutQuorum
}

// Default returns the Config of a command line without flags on a machine with that hostname.
func Default(hostname string) Config {
	c := defaults(hostname)
	c.complete(nil)
	return c
}

// defaults returns the defaults that depend on nothing but the hostname; complete adds the others.
func defaults(hostname string) Config {
	return Config{
		Lookup: Lookup{
			TCPAddress:       "0.0.0.0:4160",
			HTTPAddress:      "0.0.0.0:4161",
			BroadcastAddress: hostname,
		},
		Security: Security{Required: "false", MinVersion: "tls1.2"},
		Log:      Log{Level: "info", Format: "text", Prefix: "[nsqlookupd] "},
		Replica: Replica{
			Name:     hostname,
			DataPath: "raftlookupd.data",
		},
		Membership: Membership{
			ClusterAddress: "0.0.0.0:4162",
			GossipAddress:  "0.0.0.0:4163",
			ClusterTLS:     ClusterTLS{Mode: api.TLSOff, Name: "raftlookupd"},
		},
		Timing: Timing{
			RegisterWindow: 256,
			Reads:          Reads{Consistency: consistency.Local.String(), WithoutQuorum: api.WithoutQuorumServe},
			Settings: tuning.Settings{
				InactiveTimeout:   5 * time.Minute,
				TombstoneLifetime: 45 * time.Second,
				CommitTimeout:     700 * time.Millisecond,
				ReplicaGrace:      60 * time.Second,
				IsolationTimeout:  30 * time.Second,
				RaftTimeout:       300 * time.Millisecond,
			},
		},
	}
}

// complete fills in the defaults that depend on other settings. given has the names of those that were set.
func (c *Config) complete(given given) {
	c.given = given
	if c.ClusterAdvertiseAddress == "" {
		c.ClusterAdvertiseAddress = c.BroadcastAddress
		delete(given, "cluster-advertise-address")
	}
	if c.GossipAdvertiseAddress == "" {
		c.GossipAdvertiseAddress = c.BroadcastAddress
		delete(given, "gossip-advertise-address")
	}
	if c.Security.RequiresClientCertificate() && c.Security.Cert != "" && !given.Given("tls-required") {
		c.Security.Required = "true" // as in nsqd: a client without TLS shows no certificate
	}
	if !given.Given("bootstrap-expect") && len(c.Join) == 0 {
		c.BootstrapExpect = 1
	}
}
