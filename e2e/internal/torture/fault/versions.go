package fault

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

const stopTimeout = 30 * time.Second

// BuildLastRelease returns the path of the last release's raftlookupd.
func BuildLastRelease() (string, error) {
	return releases.Build("../releases", "..", releases.Cache(), releases.Last)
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
