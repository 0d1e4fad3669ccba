package config

import "strings"

// option is one row of the table, from which flag, environment variable, key in the file and help are made.
type option struct {
	name  string // of the flag
	group string // heading in the help
	arg   string // placeholder of the value in the help, "" for a switch
	usage string
	field field
	// computed describes a default that depends on the machine or on other values. An empty string in the
	// file then means that default, because nsqlookupd's example file has such a line.
	computed string
	flagOnly bool // neither in the environment nor in the file
	notFile  bool
}

func (o option) key() string { return strings.ReplaceAll(o.name, "-", "_") }
func (o option) env() string { return envPrefix + strings.ToUpper(o.key()) }

func (o option) inFile() bool { return !o.flagOnly && !o.notFile }
func (o option) inEnv() bool  { return !o.flagOnly }

// isSwitch reports whether the flag needs no value.
func (o option) isSwitch() bool {
	_, threeValues := o.field.(tlsRequiredField)
	return o.arg == "" || threeValues
}

// needsValue reports whether an empty text is no value of the option.
func (o option) needsValue() bool {
	preset := defaults("lookup1")
	shown := o.field.show(&preset)
	return shown != `""` && shown != "[]" && o.name != "log-prefix"
}

func (o option) isPath() bool { return o.arg == "FILE" || o.arg == "DIR" }

// nsqlookupds reports whether nsqlookupd has the setting too.
func (o option) nsqlookupds() bool {
	return o.group == groupLookup || o.group == groupGeneral && o.name != "log-format"
}

// nsqds reports whether nsqd has a setting of that name, and nsqlookupd has not.
func (o option) nsqds() bool { return o.name == "data-path" || strings.HasPrefix(o.name, "tls-") }

const (
	groupGeneral = "General"
	groupLookup  = "For NSQ, as in nsqlookupd"
	groupTLS     = "Security of the ports for clients and nsqds"
	groupPlaces  = "Zones and NAT"
	groupReplica = "This replica"
	groupCluster = "Cluster"
	groupTiming  = "Consistency and timeouts"
)

// Option describes one setting, for its documentation.
type Option struct {
	Name  string // of the flag, without its dash
	Group string
	Arg   string // placeholder of the value; "" for a switch
	Usage string
	// Default is the value, or a description if it depends on the machine or on other values. It is ""
	// for none, and for a switch that is off.
	Default string
	Env     string // environment variable; "" if there is none
	Key     string // key in the file; "" if there is none
}

// Options returns every setting, in the order of the help.
func Options() []Option {
	preset := Default("")
	var all []Option
	for _, o := range options() {
		d := Option{Name: o.name, Group: o.group, Arg: o.arg, Usage: o.usage, Default: shownDefault(o, &preset)}
		if o.inEnv() {
			d.Env = o.env()
		}
		if o.inFile() {
			d.Key = o.key()
		}
		all = append(all, d)
	}
	return all
}

const hostnameDefault = "this machine's hostname"

// options returns the table, in the order of the help.
func options() []option {
	var all []option
	for _, rows := range [][]option{general(), lookup(), places(), encryption(), replica(),
		clustering(), clusterTLS(), timing()} {
		all = append(all, rows...)
	}
	return all
}

func general() []option {
	return []option{
		{
			name:    "config",
			group:   groupGeneral,
			arg:     "FILE",
			usage:   "TOML file with settings; its keys are the names of the flags with _ instead of -",
			field:   ignored{},
			notFile: true,
		},
		{
			name:     "version",
			group:    groupGeneral,
			usage:    "print the version and exit",
			field:    ignored{boolean: true},
			flagOnly: true,
		},
		{
			name:  "log-level",
			group: groupGeneral,
			arg:   "LEVEL",
			usage: "log messages of this level and above: debug, info, warn, error or fatal",
			field: wordField(func(c *Config) *string { return &c.Log.Level }),
		},
		{
			name:  "log-format",
			group: groupGeneral,
			arg:   "FORMAT",
			usage: "text (as nsqlookupd logs) or json",
			field: wordField(func(c *Config) *string { return &c.Log.Format }),
		},
		{
			name:  "log-prefix",
			group: groupGeneral,
			arg:   "TEXT",
			usage: "text at the start of each log line; -log-format=json has none",
			field: textField(func(c *Config) *string { return &c.Log.Prefix }),
		},
		{
			name:     "settings-exit-code",
			group:    groupGeneral,
			arg:      "N",
			usage:    "exit code of a start with wrong settings or files; the systemd unit has 78, because Go's runtime ends with 2 after a crash",
			field:    ignored{},
			notFile:  true,
			computed: "2, and 1 for files",
		},
		{
			name:  "verbose",
			group: groupGeneral,
			usage: "no effect; accepted because nsqlookupd has this flag",
			field: ignored{boolean: true},
		},
	}
}

func lookup() []option {
	return []option{
		{
			name:  "tcp-address",
			group: groupLookup,
			arg:   "HOST:PORT",
			usage: "listen on this address for nsqds; port 0 picks a free port",
			field: textField(func(c *Config) *string { return &c.TCPAddress }),
		},
		{
			name:  "http-address",
			group: groupLookup,
			arg:   "HOST:PORT",
			usage: "listen on this address for HTTP clients; port 0 picks a free port",
			field: textField(func(c *Config) *string { return &c.HTTPAddress }),
		},
		{
			name:     "broadcast-address",
			group:    groupLookup,
			arg:      "HOST",
			usage:    "hostname or IP address that this replica announces to nsqds and other replicas",
			field:    textField(func(c *Config) *string { return &c.BroadcastAddress }),
			computed: hostnameDefault,
		},
		{
			name:  "inactive-producer-timeout",
			group: groupLookup,
			arg:   "DURATION",
			usage: "lookups leave out an nsqd that has sent no PING for this long",
			field: durationField(func(c *Config) *duration { return &c.InactiveTimeout }),
		},
		{
			name:  "tombstone-lifetime",
			group: groupLookup,
			arg:   "DURATION",
			usage: "how long a tombstone hides a producer from lookups, unless its registration ends earlier",
			field: durationField(func(c *Config) *duration { return &c.TombstoneLifetime }),
		},
	}
}

func places() []option {
	return []option{
		{
			name:  "networks-file",
			group: groupPlaces,
			arg:   "FILE",
			usage: "TOML file with the zones of networks, and the addresses at which their clients reach nsqds; see https://github.com/raftlookupd/raftlookupd/blob/main/docs/zones.md#the-networks-file",
			field: textField(func(c *Config) *string { return &c.Security.NetworksFile }),
		},
	}
}

func encryption() []option {
	return []option{
		{
			name:  "tls-cert",
			group: groupTLS,
			arg:   "FILE",
			usage: "certificate in PEM form; with it, the ports of -http-address and -tcp-address accept TLS too",
			field: textField(func(c *Config) *string { return &c.Security.Cert }),
		},
		{
			name:  "tls-key",
			group: groupTLS,
			arg:   "FILE",
			usage: "private key of -tls-cert in PEM form",
			field: textField(func(c *Config) *string { return &c.Security.Key }),
		},
		{
			name:  "tls-root-ca-file",
			group: groupTLS,
			arg:   "FILE",
			usage: "CAs in PEM form that sign the certificates of clients, and of nsqds that require TLS",
			field: textField(func(c *Config) *string { return &c.Security.CA }),
		},
		{
			name:     "tls-client-auth-policy",
			group:    groupTLS,
			arg:      "POLICY",
			usage:    "request (a client may have no certificate), require (any certificate) or require-verify (one of -tls-root-ca-file); the last two also set -tls-required, unless that is given",
			field:    wordField(func(c *Config) *string { return &c.Security.ClientAuth }),
			computed: "request with -tls-root-ca-file, else none",
		},
		{
			name:  "tls-required",
			group: groupTLS,
			arg:   "true|false|all",
			usage: "true redirects plain HTTP requests to HTTPS, except /ping, /livez and /readyz; all also refuses nsqds without TLS, which nsqd does not speak by itself",
			field: tlsRequiredField(func(c *Config) *string { return &c.Security.Required }),
		},
		{
			name:  "auth-file",
			group: groupTLS,
			arg:   "FILE",
			usage: "TOML file with what each client may do over HTTP; without it, everyone may do everything",
			field: textField(func(c *Config) *string { return &c.Security.AuthFile }),
		},
		{
			name:     "allow-nsqd",
			group:    groupTLS,
			arg:      "CIDR,…",
			usage:    "networks from which nsqds may connect to -tcp-address, such as 10.0.0.0/8",
			field:    listField(func(c *Config) *[]string { return &c.Security.AllowNsqd }),
			computed: "all",
		},
		{
			name:  "proxy-protocol-from",
			group: groupTLS,
			arg:   "CIDR,…",
			usage: "networks of proxies in front of -tcp-address that send the nsqd's address by the PROXY protocol, version 1 or 2",
			field: listField(func(c *Config) *[]string { return &c.Security.ProxyProtocolFrom }),
		},
		{
			name:  "max-connections",
			group: groupTLS,
			arg:   "N",
			usage: "most connections at the same time, for each of -http-address and -tcp-address; 0 for no limit",
			field: countField(func(c *Config) *int { return &c.Security.MaxConnections }),
		},
		{
			name:  "max-connections-per-address",
			group: groupTLS,
			arg:   "N",
			usage: "most of them from one IP address; 0 for no limit",
			field: countField(func(c *Config) *int { return &c.Security.MaxConnectionsPerAddress }),
		},
		{
			name:  "max-watches",
			group: groupTLS,
			arg:   "N",
			usage: "most streams of /watch and reads that wait for a change, together; 0 for no limit",
			field: countField(func(c *Config) *int { return &c.Security.MaxWatches }),
		},
		{
			name:  "max-topics",
			group: groupTLS,
			arg:   "N",
			usage: "refuse new topics when there are so many; 0 for no limit",
			field: countField(func(c *Config) *int { return &c.Security.MaxTopics }),
		},
		{
			name:  "max-channels-per-topic",
			group: groupTLS,
			arg:   "N",
			usage: "refuse new channels of a topic that has so many; 0 for no limit",
			field: countField(func(c *Config) *int { return &c.Security.MaxChannelsPerTopic }),
		},
		{
			name:  "max-registrations-per-nsqd",
			group: groupTLS,
			arg:   "N",
			usage: "refuse more topics and channels of an nsqd that has registered so many; 0 for no limit",
			field: countField(func(c *Config) *int { return &c.Security.MaxRegistrationsPerNsqd }),
		},
		{
			name:  "tls-min-version",
			group: groupTLS,
			arg:   "VERSION",
			usage: "lowest version of TLS: tls1.0, tls1.1, tls1.2 or tls1.3",
			field: wordField(func(c *Config) *string { return &c.Security.MinVersion }),
		},
	}
}

func replica() []option {
	return []option{
		{
			name:     "name",
			group:    groupReplica,
			arg:      "NAME",
			usage:    "name of this replica, unique among the running ones; without the flag, the name stored in -data-path is used",
			field:    textField(func(c *Config) *string { return &c.Name }),
			computed: hostnameDefault,
		},
		{
			name:     "data-path",
			group:    groupReplica,
			arg:      "DIR",
			usage:    "directory for the Raft log, the snapshots and the identity of this replica",
			field:    textField(func(c *Config) *string { return &c.DataPath }),
			computed: "raftlookupd.data in the working directory, $STATE_DIRECTORY, or /var/lib/raftlookupd",
		},
		{
			name:  "create-missing-channels",
			group: groupReplica,
			usage: "create the channels that an nsqd lacks, over its HTTP API: those that it could not ask for when it created a topic",
			field: boolField(func(c *Config) *bool { return &c.Nsqds.CreateChannels }),
		},
	}
}

func clustering() []option {
	const asBroadcast = "-broadcast-address if that is set, else the hostname if it leads to another machine, as behind a NAT, else this machine's address on the way to the -join addresses"
	return []option{
		{
			name:  "cluster-address",
			group: groupCluster,
			arg:   "HOST:PORT",
			usage: "listen on this address for Raft connections of other replicas; port 0 picks a free port",
			field: textField(func(c *Config) *string { return &c.ClusterAddress }),
		},
		{
			name:     "cluster-advertise-address",
			group:    groupCluster,
			arg:      "HOST[:PORT]",
			usage:    "address at which other replicas reach the port of -cluster-address",
			field:    textField(func(c *Config) *string { return &c.ClusterAdvertiseAddress }),
			computed: asBroadcast,
		},
		{
			name:  "gossip-address",
			group: groupCluster,
			arg:   "HOST:PORT",
			usage: "listen on this address for gossip, TCP and UDP; port 0 picks a free port",
			field: textField(func(c *Config) *string { return &c.GossipAddress }),
		},
		{
			name:     "gossip-advertise-address",
			group:    groupCluster,
			arg:      "HOST[:PORT]",
			usage:    "address at which other replicas reach the port of -gossip-address",
			field:    textField(func(c *Config) *string { return &c.GossipAdvertiseAddress }),
			computed: asBroadcast,
		},
		{
			name:  "join",
			group: groupCluster,
			arg:   "HOST[:PORT],…",
			usage: "gossip addresses of other replicas of the cluster; may be repeated",
			field: listField(func(c *Config) *[]string { return &c.Join }),
		},
		{
			name:     "bootstrap-expect",
			group:    groupCluster,
			arg:      "N",
			usage:    "number of replicas that must find each other before they form a new cluster; 0 only joins an existing one",
			field:    countField(func(c *Config) *int { return &c.BootstrapExpect }),
			computed: "1 without -join, else 0",
		},
		{
			name:  "reader",
			group: groupCluster,
			usage: "keep a copy of the registry and answer lookups, but do not vote in Raft",
			field: boolField(func(c *Config) *bool { return &c.Reader }),
		},
	}
}

func clusterTLS() []option {
	return []option{
		{
			name:  "cluster-tls",
			group: groupCluster,
			arg:   "off|prefer|require",
			usage: "TLS between replicas: prefer also accepts replicas without it, require refuses them",
			field: wordField(func(c *Config) *string { return (*string)(&c.ClusterTLS.Mode) }),
		},
		{
			name:  "cluster-tls-ca",
			group: groupCluster,
			arg:   "FILE",
			usage: "CAs in PEM form that sign the certificates of replicas",
			field: textField(func(c *Config) *string { return &c.ClusterTLS.CA }),
		},
		{
			name:  "cluster-tls-cert",
			group: groupCluster,
			arg:   "FILE",
			usage: "this replica's certificate in PEM form, with the DNS name replica.NAME",
			field: textField(func(c *Config) *string { return &c.ClusterTLS.Cert }),
		},
		{
			name:  "cluster-tls-key",
			group: groupCluster,
			arg:   "FILE",
			usage: "private key of -cluster-tls-cert in PEM form",
			field: textField(func(c *Config) *string { return &c.ClusterTLS.Key }),
		},
		{
			name:  "cluster-tls-name",
			group: groupCluster,
			arg:   "NAME",
			usage: "NAME in the certificates of all replicas of this cluster",
			field: textField(func(c *Config) *string { return &c.ClusterTLS.Name }),
		},
		{
			name:  "gossip-key-file",
			group: groupCluster,
			arg:   "FILE",
			usage: "encrypt gossip with the first key of this file, and accept all: one a line, 16, 24 or 32 bytes in base64; with -cluster-tls=require the replicas make such keys themselves",
			field: textField(func(c *Config) *string { return &c.ClusterTLS.GossipKeys }),
		},
	}
}

func timing() []option {
	return []option{
		{
			name:  "register-window",
			group: groupTiming,
			arg:   "N",
			usage: "REGISTERs of one nsqd that may be answered OK before they are committed (at most 2,048 over all nsqds); 0 waits for each commit",
			field: countField(func(c *Config) *int { return &c.RegisterWindow }),
		},
		{
			name:  "read-consistency",
			group: groupTiming,
			arg:   "LEVEL",
			usage: "consistency of reads that do not pass ?consistency=: local, leader or linearizable",
			field: wordField(func(c *Config) *string { return &c.Reads.Consistency }),
		},
		{
			name:  "without-quorum",
			group: groupTiming,
			arg:   "serve|overlay",
			usage: "while no majority commits changes: serve answers with the committed ones, and later disconnects nsqds; overlay also answers with those of its own nsqds, and keeps them",
			field: wordField(func(c *Config) *string { return (*string)(&c.Reads.WithoutQuorum) }),
		},
		{
			name:  "commit-timeout",
			group: groupTiming,
			arg:   "DURATION",
			usage: "how long the answer to a change waits for its commit; below 1s, because nsqd then disconnects",
			field: durationField(func(c *Config) *duration { return &c.CommitTimeout }),
		},
		{
			name:  "replica-grace",
			group: groupTiming,
			arg:   "DURATION",
			usage: "how long the nsqds of a lost replica stay listed, so that they can connect to another one",
			field: durationField(func(c *Config) *duration { return &c.ReplicaGrace }),
		},
		{
			name:  "dead-after",
			group: groupTiming,
			arg:   "DURATION",
			usage: "how long a voter must be dead before a new replica replaces it; " +
				"0 removes it as soon as that cannot lower fault tolerance",
			field: durationField(func(c *Config) *duration { return &c.DeadAfter }),
		},
		{
			name:  "isolation-timeout",
			group: groupTiming,
			arg:   "DURATION",
			usage: "disconnect nsqds after this long without a leader, so that they use another replica; below -replica-grace",
			field: durationField(func(c *Config) *duration { return &c.IsolationTimeout }),
		},
		{
			name:  "raft-timeout",
			group: groupTiming,
			arg:   "DURATION",
			usage: "Raft's heartbeat, election and leader lease timeout; from 50ms to 10s",
			field: durationField(func(c *Config) *duration { return &c.RaftTimeout }),
		},
	}
}
