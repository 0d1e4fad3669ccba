package environments

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// dnsBound is shorter than Go's ten-second DNS timeout, so a step that waits for DNS exceeds it.
const dnsBound = 8 * time.Second

// TestDNSFailure checks that replicas that know each other by name can elect a leader, stop and
// restart while DNS is down or returns wrong answers.
func TestDNSFailure(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]netlab.NameFault{
		"silent":  netlab.NamesSilent,
		"unknown": netlab.NamesUnknown,
		"swapped": netlab.NamesSwapped,
	} {
		t.Run(name, func(t *testing.T) {
			f := harness.NewFleet(t, 3)
			ctx := t.Context()
			server, err := f.UseNames()
			if err = errors.Join(err, f.Form(ctx)); err != nil {
				t.Fatal(err)
			}
			if _, err := fleet.Until(ctx, stepTimeout, func() error { return knowEachOther(f) }); err != nil {
				t.Fatal(err)
			}
			leader, err := f.WaitForLeader(ctx)
			if err != nil {
				t.Fatal(err)
			}
			server.SetFault(fault)
			leader.Process.Kill()
			expectCommits(t, "the leader was killed", f.Others(leader)...)
			if err := leader.Start(); err != nil {
				t.Fatal(err)
			}
			expectCommits(t, "it started again", f.Replicas...)
			for _, r := range f.Replicas {
				begin := time.Now()
				if code, err := r.Process.Stop(ctx); err != nil || code != 0 || time.Since(begin) > dnsBound {
					t.Errorf("%s stopped with %d after %s (%v)", r.Name(), code, time.Since(begin), err)
				}
			}
			for _, r := range f.Replicas {
				if err := r.Start(); err != nil {
					t.Fatal(err)
				}
			}
			expectCommits(t, "all started again", f.Replicas...)
		})
	}
}

// knowEachOther checks that each replica has stored the others' resolved addresses.
func knowEachOther(f *fleet.Fleet) error {
	for _, r := range f.Replicas {
		book, err := os.ReadFile(filepath.Join(r.DataPath(), "peers.json"))
		_, names, _ := strings.Cut(string(book), `"names"`)
		for _, other := range f.Replicas {
			if err != nil || !strings.Contains(names, other.IP) {
				return fmt.Errorf("%s has not stored the address of %s (%w)", r.Name(), other.Name(), err)
			}
		}
	}
	return nil
}

// expectCommits fails the test unless each of the replicas commits a change within dnsBound.
func expectCommits(t *testing.T, after string, replicas ...*fleet.Replica) {
	t.Helper()
	took, err := fleet.Until(t.Context(), dnsBound, func() error { return change(t.Context(), replicas) })
	if err != nil {
		t.Fatalf("after %s: %v", after, err)
	}
	t.Logf("after %s, changes commit in %s", after, took)
}

func change(ctx context.Context, replicas []*fleet.Replica) (err error) {
	for _, r := range replicas {
		err = errors.Join(err, r.Create(ctx, "by-"+r.Name()))
	}
	return err
}
