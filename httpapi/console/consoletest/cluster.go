// Package consoletest scripts the registry of a three-replica cluster for tests of the console,
// without Raft or a network.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package consoletest

import (
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Replicas holds the names of the cluster's replicas, which are also their IDs.
var Replicas = []string{"lookup1", "lookup2", "lookup3"}

// TombstoneLifetime is the remaining lifetime that Cluster.Tombstone reports for every tombstone.
const TombstoneLifetime = 45 * time.Second

// Cluster applies changes to a real registry. It implements sampler.Replica and views.Replica. One
// goroutine may make changes while others read.
type Cluster struct {
	// Time is the time of the next change in the history.
	Time time.Time

	t        testing.TB
	registry *fsm.Registry
	index    uint64
	// the number of each replica's last change
	numbers map[string]uint64

	mu     sync.Mutex
	leader string
	term   uint64
	since  time.Time
}

// New returns a cluster whose replicas started at the given time.
func New(t testing.TB, started time.Time) *Cluster {
	t.Helper()
	c := &Cluster{Time: started, t: t, registry: fsm.New(), numbers: make(map[string]uint64)}
	c.apply(fsm.EncodeCommands(fsm.RaiseFormat(fsm.KindDrain.Format())))
	for _, replica := range Replicas {
		c.Apply(replica, fsm.OpenReplica(replica))
	}
	return c
}

// Apply commits a replica's changes in one log entry, and returns the number of the first change.
func (c *Cluster) Apply(replica string, changes ...fsm.Change) uint64 {
	c.t.Helper()
	var encoded []byte
	for i := range changes {
		encoded = fsm.AppendChange(encoded, &changes[i])
	}
	header := fsm.Header{Replica: replica, Incarnation: 1, First: c.numbers[replica] + 1}
	c.numbers[replica] += uint64(len(changes))
	c.apply(header.AppendEntry(nil, len(changes), encoded))
	return header.First
}

func (c *Cluster) apply(entry []byte) {
	c.t.Helper()
	c.index++
	outcome, err := c.registry.ApplyAt(c.Time.Sub(time.Unix(0, 0)).Milliseconds(), c.index, entry)
	if err != nil || outcome.Err != nil || outcome.Results != nil {
		c.t.Fatalf("apply entry %d: %v, %+v", c.index, err, outcome)
	}
}

// Request commits a change as if an HTTP client at 10.0.0.9 had requested it under the given caller
// name.
func (c *Cluster) Request(caller string, change fsm.Change) {
	c.t.Helper()
	c.Apply(Replicas[0], change.AskedBy(fsm.Requester{Address: "10.0.0.9", Caller: caller}))
}

// Lose records that a replica is down, as the leader does.
func (c *Cluster) Lose(replica string) {
	c.t.Helper()
	c.apply(fsm.EncodeCommands(fsm.LoseReplica(replica, 1)))
}

// Elect makes a replica the leader of a new term. An empty name leaves the cluster without a
// leader.
func (c *Cluster) Elect(leader string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader = leader
	c.term++
	c.since = time.Now()
}

// Leadership implements sampler.Replica.
func (c *Cluster) Leadership() (leader string, term uint64, since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader == "" {
		return "", 0, c.since
	}
	return c.leader, c.term, c.since
}

// Applied implements sampler.Replica.
func (c *Cluster) Applied() *fsm.State { return c.registry.State() }

// LastUpdate implements views.Replica for the first replica.
func (c *Cluster) LastUpdate(session fsm.SessionKey) time.Time {
	if session.Replica != Replicas[0] {
		return time.Time{}
	}
	return time.Now()
}

// Tombstone implements views.Replica.
func (c *Cluster) Tombstone(uint64) (since, until time.Time) {
	return time.Now(), time.Now().Add(TombstoneLifetime)
}
