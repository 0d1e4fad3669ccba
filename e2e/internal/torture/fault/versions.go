package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

const stopTimeout = 30 * time.Second

// downgrade starts release 0.1.0 on a data path whose log that release cannot read
// (docs/upgrading.md). The old release must exit and log the reason. The current version then
// starts on the same data path, and no data may be lost.
func downgrade(s *Scene, r *rand.Rand) Fault {
	victim := one(s, r)
	// Build the release before the fault begins.
	older, err := Release(releases.First)
	return Fault{
		What:     "start release 0.1.0 at " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			if err != nil {
				return nil, err
			}
			return func() error { return start(s, []*fleet.Replica{victim}) }, s.expectTooOld(ctx, victim, older)
		},
	}
}

// Release returns the path of a release's raftlookupd.
func Release(tag string) (string, error) {
	return releases.Build("../releases", "..", releases.Cache(), tag)
}

// Replace stops a replica gracefully and starts the given binary on its data path. An empty string
// selects the current version.
func Replace(s *Scene, victim *fleet.Replica, program string) Fault {
	what := "current version"
	if program != "" {
		what = "last release"
	}
	return Fault{
		What:     "restart " + victim.Name() + " with the " + what,
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			ctx, cancel := context.WithTimeout(ctx, stopTimeout)
			defer cancel()
			_, err := victim.Process.Stop(ctx)
			victim.Program = program
			return func() error { return start(s, []*fleet.Replica{victim}) }, err
		},
	}
}

// expectTooOld starts an older binary on a replica's data path, and checks that the binary exits
// promptly and logs the reason.
func (s *Scene) expectTooOld(ctx context.Context, victim *fleet.Replica, older string) error {
	// Keep other faults from starting the current version.
	s.startMu.Lock()
	defer s.startMu.Unlock()
	victim.Process.Kill()
	s.Restarted(victim.Name())
	if err := victim.StartAs(older); err != nil {
		return err
	}
	defer victim.Process.Kill()
	if !s.exitsOnItsOwn(ctx, victim) {
		// Without a leader, the old release never reads its log and so does not exit. In that case,
		// the replica must not report that it is ready.
		if a, err := victim.Get(ctx, "/readyz"); err == nil && a.Status != http.StatusOK {
			return nil
		}
		return errors.New("release 0.1.0 runs on a data path of this version")
	}
	// ExitCode returns -1 if a signal killed the process.
	if code, err := victim.Process.ExitCode(detectTime); err == nil && code <= 0 {
		// Another fault has stopped the replica.
		return nil
	}
	last := victim.Process.Tail(1)
	if strings.Contains(last, "has no IP address") {
		// Another fault has broken DNS, so the replica exited before it read its log.
		return nil
	}
	if !strings.HasSuffix(last, "upgrade this replica") {
		return fmt.Errorf("release 0.1.0 exited without the expected reason: %s", last)
	}
	return nil
}
