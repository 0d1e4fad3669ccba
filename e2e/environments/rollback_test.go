package environments

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestMigrationRetry migrates some machines in place, rolls them back while keeping their data
// paths, creates a channel on the nsqlookupds, and migrates again in another order. The result must
// be one cluster that has the channel from every attempt.
func TestMigrationRetry(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		attempts string // the machines of each attempt, in order
		long     bool
	}{
		{attempts: "1-213"},
		{attempts: "12-231"},
		{attempts: "1-123", long: true},
		{attempts: "12-321", long: true},
		{attempts: "123-312", long: true},
		{attempts: "1-2-3-132", long: true},
	} {
		t.Run(c.attempts, func(t *testing.T) {
			if c.long {
				harness.Long(t)
			}
			f := harness.NewFleet(t, 3, "-without-quorum", "overlay")
			for _, r := range f.Replicas {
				startNsqlookupd(t, f, r)
			}
			attempts := strings.Split(c.attempts, "-")
			for i, order := range attempts {
				for _, r := range f.Replicas {
					// Create all channels so far, because a restarted nsqlookupd has forgotten
					// them.
					for k := range i + 1 {
						createChannel(t, r, fmt.Sprint("attempt", k))
					}
				}
				migrated := migrate(t, f, order)
				if i == 0 {
					checkMessages(t, migrated)
				}
				if i == len(attempts)-1 {
					break
				}
				for _, r := range migrated {
					stop(t, r.Process)
				}
				for _, r := range migrated {
					startNsqlookupd(t, f, r)
				}
			}
			await(t, "all vote in one cluster", func() error { return f.AllVote(t.Context()) })
			for _, r := range f.Replicas {
				await(t, r.Name()+" has all channels", func() error {
					a, err := r.Get(t.Context(), "/channels?topic=orders")
					if n := strings.Count(string(a.Body), "attempt"); n != len(attempts) {
						return errors.Join(err, fmt.Errorf("it has %s", a.Body))
					}
					return nil
				})
			}
		})
	}
}

// migrate replaces the nsqlookupds on the machines in the given order, such as "21", following
// docs/migrating.md.
func migrate(t *testing.T, f *fleet.Fleet, order string) (migrated []*fleet.Replica) {
	t.Helper()
	machine := func(digit byte) *fleet.Replica { return f.Replicas[digit-'1'] }
	for i := range len(order) {
		r := machine(order[i])
		stop(t, r.Process)
		if err := r.Start(); err != nil {
			t.Fatal(err)
		}
		migrated = append(migrated, r)
		next := migrated[0].Name()
		for _, other := range f.Replicas {
			if !slices.Contains(migrated, other) {
				next = other.IP
			}
		}
		if out, err := r.Lookupctl(t.Context(), "can-restart", "--wait="+stepTimeout.String(), next); err != nil {
			t.Fatalf("after %s: %v: %s", r.Name(), err, out)
		}
		if s, err := r.Status(t.Context()); err != nil || (s.Role != "leader" && s.Role != "voter") {
			t.Fatalf("the check passed while %s has the role %q, error %v", r.Name(), s.Role, err)
		}
	}
	return migrated
}

// checkMessages fails the test if a replica has reported the migration as a fault.
func checkMessages(t *testing.T, replicas []*fleet.Replica) {
	t.Helper()
	for _, r := range replicas {
		log := r.Process.Tail(100000)
		for _, misleading := range []string{"waiting for 2 more", "no replica answers",
			"no replica responds", "cannot tell"} {
			if strings.Contains(log, misleading) {
				t.Errorf("%s logged %q", r.Name(), misleading)
			}
		}
	}
}

func startNsqlookupd(t *testing.T, f *fleet.Fleet, r *fleet.Replica) {
	t.Helper()
	var err error
	if r.Process, err = r.Node.Start("nsqlookupd", f.Programs().Nsqlookupd, "-broadcast-address", r.IP); err != nil {
		t.Fatal(err)
	}
	await(t, r.Name()+" runs nsqlookupd", func() error { return lists(t.Context(), r) })
}

func createChannel(t *testing.T, r *fleet.Replica, channel string) {
	t.Helper()
	a, err := r.Ask(t.Context(), http.MethodPost, "/channel/create?topic=orders&channel="+channel)
	if err != nil || a.Status != http.StatusOK {
		t.Fatalf("create a channel at %s: %d, %v", r.Name(), a.Status, err)
	}
}
