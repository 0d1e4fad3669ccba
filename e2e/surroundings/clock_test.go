package surroundings

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// replaced is the time for another leader on a busy machine. It is shorter than idle connections
// last, after which Raft would notice.
const replaced = 20 * time.Second

// The clock of a leader leaves the time of all certificates, so that it refuses new connections. It
// keeps those of Raft, but the others have none yet for their changes. Another replica leads then.
func TestLeaderClockLeavesCertificates(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("SetWallClock needs amd64")
	}
	f := harness.NewFleet(t, 3)
	ctx := t.Context()
	if err := errors.Join(f.Secure(), f.Form(ctx)); err != nil {
		t.Fatal(err)
	}
	if _, err := fleet.Until(ctx, patience, func() error {
		return errors.Join(f.AllVote(ctx), f.FormatInForce(ctx))
	}); err != nil {
		t.Fatal(err)
	}
	leader, err := f.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	set := func(ahead time.Duration) {
		t.Helper()
		if _, err := fleet.Until(ctx, patience, func() error {
			return leader.Process.SetWallClock(ahead)
		}); err != nil {
			t.Fatal(err)
		}
	}
	set(-20 * 365 * 24 * time.Hour)
	took, err := fleet.Until(ctx, replaced, func() error { return leads(ctx, f.Others(leader)) })
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("another replica leads after %s", took)
	set(0)
	if _, err := fleet.Until(ctx, patience, func() error { return commits(ctx, f) }); err != nil {
		t.Fatal(err)
	}
}

// leads returns nil if one of the replicas leads, and each commits a change.
func leads(ctx context.Context, replicas []*fleet.Replica) error {
	err := change(ctx, replicas)
	for _, r := range replicas {
		if s, failed := r.Status(ctx); failed == nil && s.Role == "leader" {
			return err
		}
	}
	return errors.Join(err, errors.New("none of them leads"))
}
