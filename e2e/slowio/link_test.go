package slowio

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// advised matches the -raft-timeout in a finding's advice.
var advised = regexp.MustCompile(`-raft-timeout (\d+(?:\.\d+)?m?s)\b`)

// doctorFindings returns the findings of one kind that lookupctl doctor reports for r.
func doctorFindings(t *testing.T, r *fleet.Replica, kind string) ([]api.Finding, error) {
	// doctor exits nonzero when it finds a problem, so its error matters only if there is no report.
	out, failed := r.Lookupctl(t.Context(), "-o", "json", "doctor")
	var report struct{ Findings []api.Finding }
	if err := json.Unmarshal(out, &report); err != nil {
		return nil, errors.Join(failed, err)
	}
	return slices.DeleteFunc(report.Findings, func(f api.Finding) bool { return f.Kind != kind }), nil
}

// TestSlowLinks runs replicas with a round-trip time of 400 ms. lookupctl doctor must recommend a
// -raft-timeout with which they elect a leader and keep it under writes.
func TestSlowLinks(t *testing.T) {
	const oneWay = 100 * ms // between a node and the bridge
	quiet := 20 * time.Second
	if os.Getenv("E2E_LONG") == "1" {
		quiet = 5 * time.Minute
	}
	f := harness.NewFleet(t, 3)
	// On a new connection, a follower's status takes just over a second. A timeout would close the
	// connection, so every retry would time out too.
	f.AllowSlowResponses()
	for _, r := range f.Replicas {
		harness.Needs(t, f.Lab.Distance(r.Node, oneWay))
	}
	start(t, f)
	var timeout string
	within(t, "doctor names a timeout", func() error {
		found, err := doctorFindings(t, f.Replicas[0], diag.ShortTimeout)
		if len(found) == 0 {
			return errors.Join(err, errors.New("no such finding"))
		}
		advice := advised.FindStringSubmatch(found[0].Do)
		if advice == nil {
			return fmt.Errorf("no timeout in %q", found[0].Do)
		}
		timeout = advice[1]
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
