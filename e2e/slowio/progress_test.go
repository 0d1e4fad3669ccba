package slowio

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// pathMTU is the size of the largest packet that gets through an MTU black hole.
const pathMTU = 1400

// formLedByFirst starts a cluster, and makes its first replica the leader.
func formLedByFirst(t *testing.T, f *fleet.Fleet) {
	t.Helper()
	start(t, f)
	within(t, "all vote", func() error { return f.AllVote(t.Context()) })
	within(t, "the first replica leads", func() error { return f.Lead(t.Context(), f.Replicas[0]) })
	if t.Failed() {
		t.FailNow()
	}
}

// blackHole drops large packets on the links until heal is called.
func blackHole(t *testing.T, f *fleet.Fleet, links netlab.Links) (heal func() error) {
	t.Helper()
	heal, err := f.Lab.Cut(links.Above(pathMTU))
	if err != nil {
		t.Fatal(err)
	}
	return heal
}

// registerMany connects to a replica as an nsqd and registers topics without waiting for the
// responses, so that they form large batches. It returns the name of the last topic.
func registerMany(t *testing.T, r *fleet.Replica, topics int) (last string) {
	t.Helper()
	conn, err := r.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	commands := []byte(nsqdconn.Handshake(nsqdconn.Identity("nsqd-"+r.Name(), 4150, 4151)))
	for i := range topics {
		last = fmt.Sprintf("%s-%s-%d", r.Name(), strings.Repeat("x", 40), i)
		commands = fmt.Appendf(commands, "REGISTER %s\n", last)
	}
	go func() { _, _ = conn.Write(commands) }()
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	return last
}

// awaitListed waits until each of the replicas lists a producer of the topic.
func awaitListed(t *testing.T, topic string, replicas ...*fleet.Replica) {
	t.Helper()
	for _, r := range replicas {
		within(t, r.Name()+" lists the topic", func() error {
			if n, err := r.Producers(t.Context(), topic); err != nil || n == 0 {
				return fmt.Errorf("%d producers, error %v", n, err)
			}
			return nil
		})
	}
}

// awaitMTUFinding waits until lookupctl doctor does, or does not, suspect the MTU.
func awaitMTUFinding(t *testing.T, r *fleet.Replica, want bool) {
	t.Helper()
	within(t, fmt.Sprintf("doctor suggests the MTU: %v", want), func() error {
		stalled, err := doctorFindings(t, r, diag.ReplicationStalled)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(stalled, func(f api.Finding) bool { return strings.Contains(f.What, "MTU") }) != want {
			return fmt.Errorf("findings: %+v", stalled)
		}
		return nil
	})
}

// TestBlackHoleAroundTheLeader checks that a leader whose large packets are dropped steps down, and
// catches up once the network is repaired.
func TestBlackHoleAroundTheLeader(t *testing.T) {
	f := harness.NewFleet(t, 3)
	formLedByFirst(t, f)
	first, others := f.Replicas[0], f.Replicas[1:]
	heal := blackHole(t, f, netlab.Around(first.Node, fleet.Nodes(others...)...))
	stuck := registerMany(t, first, 200)
	awaitListed(t, registerMany(t, others[0], 200), others...)
	awaitMTUFinding(t, others[1], true)
	if err := heal(); err != nil {
		t.Fatal(err)
	}
	awaitListed(t, stuck, f.Replicas...)
	awaitMTUFinding(t, others[1], false)
}

// TestBlackHoleTowardsTheLeader drops large packets to the leader, so that it commits its own
// entries but receives no forwarded batches. Only one follower has any to forward.
func TestBlackHoleTowardsTheLeader(t *testing.T) {
	f := harness.NewFleet(t, 3)
	formLedByFirst(t, f)
	first, others := f.Replicas[0], f.Replicas[1:]
	blackHole(t, f, append(netlab.OneWay(others[0].Node, first.Node), netlab.OneWay(others[1].Node, first.Node)...))
	awaitListed(t, registerMany(t, others[0], 200), others...)
}

// TestBlackHoleOnOneLink breaks only the link between the leader and one follower, so the third
// replica should take over.
func TestBlackHoleOnOneLink(t *testing.T) {
	harness.Long(t)
	f := harness.NewFleet(t, 3)
	formLedByFirst(t, f)
	blackHole(t, f, netlab.Between(f.Replicas[0].Node, f.Replicas[2].Node))
	awaitListed(t, registerMany(t, f.Replicas[2], 200), f.Replicas...)
}

// TestBlackHoleFromAFollower checks that a follower that cannot forward batches to anyone sends its
// nsqds elsewhere. No other leader would do better, so there must be no election.
func TestBlackHoleFromAFollower(t *testing.T) {
	harness.Long(t)
	f := harness.NewFleet(t, 3, "-raft-timeout", "500ms")
	formLedByFirst(t, f)
	last, before := f.Replicas[2], terms(t, f)
	outbound := append(netlab.OneWay(last.Node, f.Replicas[0].Node), netlab.OneWay(last.Node, f.Replicas[1].Node)...)
	heal := blackHole(t, f, outbound)
	registerMany(t, last, 200)
	awaitMTUFinding(t, f.Replicas[1], true)
	within(t, "the follower is not ready", func() error {
		if a, err := last.Ask(t.Context(), http.MethodGet, "/readyz"); err != nil || a.Status == http.StatusOK {
			return fmt.Errorf("status %d, error %v", a.Status, err)
		}
		return nil
	})
	if err := heal(); err != nil {
		t.Fatal(err)
	}
	within(t, "the follower is ready", func() error { return last.Ready(t.Context()) })
	if after := terms(t, f); after != before {
		t.Errorf("there were elections: terms %v, then %v", before, after)
	}
}

// TestAllLinksNarrow limits all links to the same low bandwidth. A backlog takes seconds to commit,
// but no other leader would be faster, so there must be no election.
func TestAllLinksNarrow(t *testing.T) {
	harness.Long(t)
	const rate = 64 << 10
	f := harness.NewFleet(t, 3, "-raft-timeout", "500ms")
	// Node.Slow applies only to addresses assigned by Move.
	for _, r := range f.Replicas {
		if err := r.Move(f.Lab.NewAddress()); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range f.Replicas {
		r.Readdress()
	}
	formLedByFirst(t, f)
	for _, r := range f.Replicas {
		_, err := r.Node.Slow(rate, 100*time.Millisecond)
		harness.Needs(t, err)
	}
	before := terms(t, f)
	awaitListed(t, registerMany(t, f.Replicas[1], 5000), f.Replicas...)
	if after := terms(t, f); after != before {
		t.Errorf("there were elections: terms %v, then %v", before, after)
	}
}
