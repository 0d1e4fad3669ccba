package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/limits"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
	"github.com/raftlookupd/raftlookupd/internal/tuning"
)

// Config holds the settings of a replica. Validate lists the limits of the values.
type Config struct {
	// Host is the machine that the replica runs on. The zero value is the real one.
	Host host.Host

	Name      string // unique among the living replicas of a cluster
	NameGiven bool   // Name was configured; otherwise the name that the data path has stored takes precedence
	DataPath  string // directory of the log and the snapshots; Open creates it if it is missing
	Version   string // of this program, for the status

	Network

	BootstrapExpect int  // number of replicas that must find each other before they form a cluster; 0 only joins one
	Reader          bool // this replica holds the registry, but does not vote
	Left            bool // see Replica.HasLeft; the replica then looks for no others until Join is called

	Limits Limits
	tuning.Settings

	Logger *slog.Logger
	// Conditions collects the faults that only this replica can observe, and reports them to the
	// other replicas as findings. nil discards them.
	Conditions *findings.Conditions
	// Errors watches Logger for errors that repeat, which also become findings. It may be nil.
	Errors *findings.ErrorLog
	// ReadsNeedLeader tells the status that lookups use a consistency level above local by default.
	ReadsNeedLeader bool
	// Paused reports whether this process was suspended at some time since then. nil means that it never was.
	Paused func(since time.Time) bool

	hooks hooks
}

// Limits bounds what clients can add to the registry, and decides what they are answered before a change is committed.
// Except for RegisterWindow, 0 means no limit.
type Limits struct {
	RegisterWindow int // unapplied changes of one session that may be answered OK; 0 waits for each commit
	// Overlay says that without a majority this replica stays ready and accepts nsqds. Its reads of
	// the level local then include changes that are not committed.
	Overlay bool

	Topics           int
	ChannelsPerTopic int
	Registrations    int // topics and channels that one nsqd has registered

	Counters *counters.Set // counts what was refused; nil for none
}

func (l Limits) max() limits.Max {
	return limits.Max{Topics: l.Topics, ChannelsPerTopic: l.ChannelsPerTopic, Registrations: l.Registrations}
}

// knownFormat returns the newest format of log entries that this replica says it knows.
func (c Config) knownFormat() uint64 {
	if c.hooks.format != nil {
		return c.hooks.format()
	}
	return duties.KnownFormat
}

func (c Config) paused(since time.Time) bool { return c.Paused != nil && c.Paused(since) }

// Validate returns an error that lists all invalid settings, or nil.
func (c Config) Validate() error {
	var errs []error
	for _, f := range []struct {
		what  string
		value string
	}{{"name", c.Name}, {"data path", c.DataPath}} {
		if f.value == "" {
			errs = append(errs, fmt.Errorf("%s is empty", f.what))
		}
	}
	for _, f := range []struct {
		what  string
		value time.Duration
	}{
		{"commit timeout", c.CommitTimeout}, {"replica grace", c.ReplicaGrace},
		{"isolation timeout", c.IsolationTimeout}, {"raft timeout", c.RaftTimeout},
		{"inactive timeout", c.InactiveTimeout},
	} {
		if f.value <= 0 {
			errs = append(errs, fmt.Errorf("%s is %s, must be positive", f.what, f.value))
		}
	}
	if c.Limits.RegisterWindow < 0 {
		errs = append(errs, fmt.Errorf("register window is %d, must not be negative", c.Limits.RegisterWindow))
	}
	if c.TombstoneLifetime < 0 {
		errs = append(errs, fmt.Errorf("tombstone lifetime is %s, must not be negative", c.TombstoneLifetime))
	}
	if c.DeadAfter < 0 {
		errs = append(errs, fmt.Errorf("dead after is %s, must not be negative", c.DeadAfter))
	}
	if c.BootstrapExpect < 0 {
		errs = append(errs, fmt.Errorf("bootstrap expect is %d, must not be negative", c.BootstrapExpect))
	}
	if c.Listener == nil {
		errs = append(errs, errors.New("listener of the cluster port is missing"))
	}
	if c.Logger == nil {
		errs = append(errs, errors.New("logger is missing"))
	}
	return errors.Join(errs...)
}

// hooks change a replica for tests. The zero value changes nothing.
type hooks struct {
	raft     func(*raft.Config)                // changes Raft's configuration
	wrapLog  func(raft.LogStore) raft.LogStore // wraps the log, so that it can hang or fail
	watch    func(*storage.WatchedLog)         // changes the watchdog of the log
	limits   storage.LogLimits                 // of the log, in bytes; zero for the usual ones
	trySpace func() error                      // replaces the write that tries a full disk

	format func() uint64                         // the newest format of log entries that this replica says it knows
	fault  func(to string, heartbeat bool) error // see raftnet.Transport
	deaf   func() bool                           // see gossip.Config

	closeAge time.Duration // replaces journal.CloseAge if it is positive
	readWait time.Duration // replaces reads.ReadWait if it is positive
}

// watched returns w, after the hook has changed it.
func (h hooks) watched(w *storage.WatchedLog) *storage.WatchedLog {
	if h.watch != nil {
		h.watch(w)
	}
	return w
}
