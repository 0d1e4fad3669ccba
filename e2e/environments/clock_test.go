package environments

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// electionTimeout is enough to elect another leader on a busy machine. It is shorter than the
// lifetime of idle connections, whose expiry would alert Raft anyway.
const electionTimeout = 20 * time.Second

// TestLeaderClockOutsideCertificates sets the leader's clock outside the validity of all
// certificates, so that it rejects new connections. Its Raft connections stay up, but the followers
// cannot open the ones that forward their changes. Another replica must take over.
func TestLeaderClockOutsideCertificates(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("SetWallClock needs amd64")
	}
	f := harness.NewFleet(t, 3)
	ctx := t.Context()
	if err := errors.Join(f.Secure(), f.Form(ctx)); err != nil {
		t.Fatal(err)
	}
	if _, err := fleet.Until(ctx, stepTimeout, func() error {
		return errors.Join(f.AllVote(ctx), f.FormatActive(ctx))
	}); err != nil {
		t.Fatal(err)
	}
	leader, err := f.WaitForLeader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	set := func(ahead time.Duration) {
		t.Helper()
		if _, err := fleet.Until(ctx, stepTimeout, func() error {
			return leader.Process.SetWallClock(ahead)
		}); err != nil {
			t.Fatal(err)
		}
	}
	set(-20 * 365 * 24 * time.Hour)
	took, err := fleet.Until(ctx, electionTimeout, func() error { return oneLeads(ctx, f.Others(leader)) })
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("another replica leads after %s", took)
	set(0)
	if _, err := fleet.Until(ctx, stepTimeout, func() error { return commits(ctx, f) }); err != nil {
		t.Fatal(err)
	}
}

// oneLeads checks that one of the replicas is the leader and that each can commit a change.
func oneLeads(ctx context.Context, replicas []*fleet.Replica) error {
	err := change(ctx, replicas)
	for _, r := range replicas {
		if s, failed := r.Status(ctx); failed == nil && s.Role == "leader" {
			return err
		}
	}
	return errors.Join(err, errors.New("none of them leads"))
}
