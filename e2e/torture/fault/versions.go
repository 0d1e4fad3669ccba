package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/releases"
)

const stopPatience = 30 * time.Second

// downgrade starts release 0.1.0 on the data path of a replica whose log it cannot read any more (docs/upgrading.md).
// It must exit with the reason. Then the present program starts there, and nothing may be lost.
func downgrade(s *Scene, r *rand.Rand) Fault {
	victim := one(s, r)
	older, err := Release(releases.First) // before anything is broken
	return Fault{
		What:     "start release 0.1.0 at " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			if err != nil {
				return nil, err
			}
			return func() error { return start(s, []*fleet.Replica{victim}) }, s.refuses(ctx, victim, older)
		},
	}
}

// Release returns the program of a release.
func Release(tag string) (string, error) {
	return releases.Build("../releases", "..", releases.Cache(), tag)
}

// Replace stops a replica as an operator does, and starts another program on its data path. An empty path stands for
// the present program.
func Replace(s *Scene, victim *fleet.Replica, program string) Fault {
	what := "present program"
	if program != "" {
		what = "last release"
	}
	return Fault{
		What:     "replace the program of " + victim.Name() + " by the " + what,
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			ctx, cancel := context.WithTimeout(ctx, stopPatience)
			defer cancel()
			_, err := victim.Process.Stop(ctx)
			victim.Program = program
			return func() error { return start(s, []*fleet.Replica{victim}) }, err
		},
	}
}

// refuses returns nil if an older program exits at once on a replica's data path, and logs the reason.
func (s *Scene) refuses(ctx context.Context, victim *fleet.Replica, older string) error {
	s.starting.Lock() // so that the end of another fault does not start the present program meanwhile
	defer s.starting.Unlock()
	victim.Process.Kill()
	s.Restarted(victim.Name())
	if err := victim.StartAs(older); err != nil {
		return err
	}
	defer victim.Process.Kill()
	if !s.endsItself(ctx, victim) {
		// Without a leader it does not read its log, and is not ready.
		if a, err := victim.Get(ctx, "/readyz"); err == nil && a.Status != http.StatusOK {
			return nil
		}
		return errors.New("release 0.1.0 runs on a data path of this version")
	}
	if code, err := victim.Process.ExitCode(refusal); err == nil && code <= 0 { // -1 after a signal
		return nil // another fault has stopped it meanwhile
	}
	last := victim.Process.Tail(1)
	if strings.Contains(last, "has no IP address") {
		return nil // another fault has taken the name server, and it gets no further
	}
	if !strings.HasSuffix(last, "upgrade this replica") {
		return fmt.Errorf("release 0.1.0 ended without saying why: %s", last)
	}
	return nil
}
