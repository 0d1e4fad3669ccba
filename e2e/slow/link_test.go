package slow

import (
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// advised matches the first -raft-timeout that lookupctl doctor mentions, which is the recommended
// one.
var advised = regexp.MustCompile(`-raft-timeout (\d+(?:\.\d+)?m?s)\b`)

// TestSlowLinks runs replicas with a round-trip time of 400 ms. lookupctl doctor must recommend a
// -raft-timeout with which they elect a leader and keep it under writes.
func TestSlowLinks(t *testing.T) {
	const oneWay = 100 * ms // between a node and the bridge
	quiet := 20 * time.Second
	if os.Getenv("E2E_LONG") == "1" {
		quiet = 5 * time.Minute
	}
	f := harness.NewFleet(t, 3)
	for _, r := range f.Replicas {
		harness.Needs(t, f.Lab.Distance(r.Node, oneWay))
	}
	start(t, f)
	var timeout string
	within(t, "doctor names a timeout", func() error {
		said, err := f.Replicas[0].Lookupctl(t.Context(), "doctor") // exits nonzero when it finds problems
		found := advised.FindSubmatch(said)
		if found == nil {
			return fmt.Errorf("it names none: %s %v", said, err)
		}
		timeout = string(found[1])
		return nil
	})
	if t.Failed() {
		return
	}
	t.Logf("doctor names -raft-timeout %s", timeout)
	for _, r := range f.Replicas {
		r.Process.Kill()
	}
	f.Configure("-raft-timeout", timeout)
	start(t, f)
	clients := startClients(t, f)
	within(t, "every replica has the same leader", func() error { _, err := f.Leader(t.Context()); return err })
	within(t, "a change is accepted", func() error { return clients.succeedSince(time.Time{}) })
	before := terms(t, f)
	fleet.Hold(t.Context(), quiet)
	if after := terms(t, f); after != before {
		t.Errorf("there were elections within %v: terms %v, then %v", quiet, before, after)
	}
}

// terms returns the Raft terms of the three replicas.
func terms(t *testing.T, f *fleet.Fleet) (all [3]uint64) {
	t.Helper()
	for i, r := range f.Replicas {
		if _, err := fleet.Until(t.Context(), stepTimeout, func() error {
			s, err := r.Status(t.Context())
			all[i] = s.Term
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	return all
}
