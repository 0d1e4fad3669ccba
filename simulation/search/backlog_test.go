package search

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func TestOnlyAChannelThatIsBeingReleasedMayBeMissing(t *testing.T) {
	var (
		n       *node
		b       backlog
		channel entry
	)
	now := time.Now()
	for difference, apply := range map[string]func(){
		"nothing is pending":          func() { b.pending = 0 },
		"the replica commits nothing": func() { b.appliedAt = now.Add(-2 * soon) },
		"it follows the last commit":  func() { n.reference.acknowledged = map[entry]time.Time{channel: now} },
		"the registry has it":         func() { channel.Channel = "c" },
		"it is ephemeral":             func() { channel.Channel = "d#ephemeral" },
		"an nsqd has it":              func() { n.group.nsqds = []*nsqd{nsqdThatOffers(n, channel)} },
	} {
		n = &node{group: new(group), reference: new(reference)}
		b = backlog{registry: registryWithChannel(t), pending: 1, appliedAt: now.Add(-time.Second)}
		channel = entry{Topic: "t", Channel: "d"}
		if !n.isBeingReleased(channel, b, now) {
			t.Fatal("the stated limit is not excused")
		}
		apply()
		if n.isBeingReleased(channel, b, now) {
			t.Errorf("excused, although %s", difference)
		}
	}
}

// nsqdThatOffers gives a node a machine, and returns an nsqd that has offered it a name for a minute.
func nsqdThatOffers(n *node, name entry) *nsqd {
	n.Replica = &simulation.Replica{Machine: new(simnet.Machine)}
	return &nsqd{
		process:  new(simulation.Nsqd),
		names:    map[entry]time.Time{name: time.Now().Add(-time.Minute)},
		contacts: map[string]*contact{n.Name(): {}},
	}
}
