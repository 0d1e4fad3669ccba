// Package tuning defines the settings that travel unchanged from the command line to a replica and
// its leader duties.
//
// The configuration structs along that path all embed Settings. A new setting therefore needs only a
// field here, a row in the options table of the config package, and the code that uses it. The row
// holds the default and the bounds, which need not be repeated downstream.
package tuning

import "time"

// Settings holds the timeouts of a replica. All replicas of a cluster should use the same values.
type Settings struct {
	// RaftTimeout is Raft's heartbeat, election and leader lease timeout.
	RaftTimeout time.Duration
	// CommitTimeout is the longest that a REGISTER or UNREGISTER waits for its commit.
	CommitTimeout time.Duration
	// ReplicaGrace is how long the nsqds of a lost or restarted replica stay listed.
	ReplicaGrace time.Duration
	// IsolationTimeout is how long a replica that cannot commit keeps nsqds that know no other replica.
	IsolationTimeout time.Duration
	// DeadAfter is how long a voter must be dead before it is replaced. With zero, the leader removes
	// the voter as soon as doing so cannot lower the cluster's fault tolerance.
	DeadAfter time.Duration
	// InactiveTimeout is how long an nsqd stays listed after its last PING.
	InactiveTimeout time.Duration
	// TombstoneLifetime is how long a tombstone hides a producer.
	TombstoneLifetime time.Duration
}
