package search

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Plan is a world and a timeline. It is plain data, so it can be printed, saved and edited.
type Plan struct {
	// Seed drives the choices that the plan leaves open, such as the clients' requests.
	Seed     uint64
	Clusters []Cluster
	// Latency is the normal delay of a packet, and SyncTime the normal duration of a sync.
	Latency  time.Duration
	SyncTime time.Duration
	// If Cold is true, the steps begin when the first daemon starts, instead of after the clusters
	// have formed.
	Cold bool
	// If Linger is true, the run ends by waiting out -replica-grace and checking that no orphan or
	// temporary file remains.
	Linger bool
	// If Quiet is true, the clients write only just after each step has begun, and then not until the
	// clusters have healed and come to rest.
	Quiet bool
	Steps []Step
	// Ignore lists the checks whose failures are only recorded.
	Ignore []Check
	// If NoExcuses is true, the two stated limits of deletions fail their checks like any other difference.
	NoExcuses bool
}

// Cluster describes a cluster as the operator first installs it.
type Cluster struct {
	// If Recommended is true, the replicas are compared with nsqlookupd. Every nsqd must then have the mode
	// AllAddresses.
	Recommended bool
	// WithoutQuorum is the value of -without-quorum, or "" for the default.
	WithoutQuorum api.WithoutQuorum
	// If SharedName is true, all replicas broadcast the balancer's name.
	SharedName bool
	// If Fallback is true, the balancer uses any running replica while none is ready, as our example for HAProxy
	// does. A Kubernetes Service does not.
	Fallback bool
	Voters   int
	Readers  int
	Join     JoinMode
	Security Security
	// Grace, InactiveTimeout and TombstoneLifetime are the values of -replica-grace, -inactive-producer-timeout
	// and -tombstone-lifetime. Zero selects the default. -isolation-timeout is half of the grace period.
	Grace             time.Duration
	InactiveTimeout   time.Duration
	TombstoneLifetime time.Duration
	// Flags is added to the command line of every replica.
	Flags []string
	// TrailingLogs and MaxBatch are passed to cluster.Instruments.
	TrailingLogs uint64
	MaxBatch     int
	// Stagger is the longest pause between the first starts of two replicas.
	Stagger time.Duration
	// If Late is true, the cluster is not installed until a "reuse address" step needs it.
	Late bool
	// Nsqds holds the mode of each first nsqd. Those that start later have one of the same modes.
	Nsqds []NsqdMode
	// If Watch is true, a client follows /watch in addition to the clients that poll. In a
	// recommended deployment, another one uses the discovery package.
	Watch bool
}

func (c Cluster) grace() time.Duration { return cmp.Or(c.Grace, time.Minute) }

func (c Cluster) isolationTimeout() time.Duration { return c.grace() / 2 }

func (c Cluster) inactiveTimeout() time.Duration { return cmp.Or(c.InactiveTimeout, 5*time.Minute) }

func (c Cluster) tombstoneLifetime() time.Duration {
	return cmp.Or(c.TombstoneLifetime, 45*time.Second)
}

// flags returns the part of the command line that is the same on every replica.
func (c Cluster) flags() []string {
	var flags []string
	if c.WithoutQuorum != "" {
		flags = append(flags, fmt.Sprint("-without-quorum=", c.WithoutQuorum))
	}
	if c.Grace > 0 {
		flags = append(flags, fmt.Sprint("-replica-grace=", c.Grace),
			fmt.Sprint("-isolation-timeout=", c.isolationTimeout()))
	}
	if c.InactiveTimeout > 0 {
		flags = append(flags, fmt.Sprint("-inactive-producer-timeout=", c.InactiveTimeout))
	}
	if c.TombstoneLifetime > 0 {
		flags = append(flags, fmt.Sprint("-tombstone-lifetime=", c.TombstoneLifetime))
	}
	return append(flags, c.Flags...)
}

// JoinMode is what the operator lists in -join.
type JoinMode string

// The join modes.
const (
	JoinNames   JoinMode = "hostnames"
	JoinIPs     JoinMode = "IP addresses"
	JoinService JoinMode = "one DNS name"
)

// Security is how the replicas protect their connections.
type Security string

// The security settings.
const (
	Plain      Security = "no TLS"
	GossipKey  Security = "a gossip key"
	PreferTLS  Security = "optional TLS"
	RequireTLS Security = "TLS"
)

// NsqdMode is how an nsqd finds its lookupds.
type NsqdMode string

// The nsqd modes. A balancer is a DNS name that resolves to the ready replicas.
const (
	OneAddress   NsqdMode = "one address"
	AllAddresses NsqdMode = "all addresses"
	Balancer     NsqdMode = "a balancer"
)

// Step is a fault or an operator's action. Steps overlap: each runs on its own goroutine. Any step
// can be deleted from a plan, and a step that does not apply to the cluster's state does nothing.
type Step struct {
	// After is the time since the previous step began.
	After   time.Duration
	Action  string
	Variant string
	// Cluster is an index into Plan.Clusters.
	Cluster int
	// Target selects the first replica that the step affects: 0 is the leader, and n is the nth
	// follower, wrapping around if there are fewer.
	Target int
	// Count is how many replicas the step affects.
	Count int
	// Lasts is how long a fault lasts.
	Lasts time.Duration
	// If Alone is true, the next step waits until this one has ended. This is useful because most
	// progress checks apply only when no other fault interferes.
	Alone bool
	// If LookupdsOnly is true, a deletion hits quietTopic, and reaches the nsqds only once the
	// clusters have healed.
	LookupdsOnly bool
	// Seed drives the step's remaining choices.
	Seed uint64
}

// String describes the step without its time.
func (s Step) String() string {
	text := s.Action
	if s.Variant != "" {
		text += " (" + s.Variant + ")"
	}
	target := "the leader"
	if s.Target > 0 {
		target = fmt.Sprint("follower ", s.Target)
	}
	if a, _ := actionNamed(s.Action); a.client > 0 {
		target = "a client"
	}
	text += fmt.Sprintf(": %s of %s", target, clusterName(s.Cluster))
	if s.Count > 1 {
		text += fmt.Sprintf(" and %d more", s.Count-1)
	}
	if s.Lasts > 0 {
		text += fmt.Sprint(", for ", s.Lasts)
	}
	if s.LookupdsOnly {
		text += ", at the lookupds only"
	}
	if s.Alone {
		text += ", alone"
	}
	return text
}

// String returns the plan as a timeline.
func (p Plan) String() string {
	var text strings.Builder
	for i, c := range p.Clusters {
		fmt.Fprintf(&text, "cluster %s: %+v\n", clusterName(i), c)
	}
	begin := "once the clusters have formed"
	if p.Cold {
		begin = "with the first daemon"
	}
	fmt.Fprintf(&text, "Packets take %s and syncs %s. The timeline begins %s.\n", p.Latency, p.SyncTime, begin)
	if p.Quiet {
		text.WriteString("The clients go quiet after each step.\n")
	}
	var at time.Duration
	for _, step := range p.Steps {
		at += step.After
		fmt.Fprintf(&text, "%8.3fs  %s\n", at.Seconds(), step)
	}
	return text.String()
}

func clusterName(index int) string { return string(rune('a' + index)) }
