package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

func restoreOrImport(s *Scene, r *rand.Rand) Fault {
	if r.IntN(2) == 0 {
		return importTopics(s, r)
	}
	return restore(s, r)
}

// restore saves a backup and restores it when the fault ends, undoing the changes in between. Both
// steps try each replica in turn, because a faulty replica may reject the request.
func restore(s *Scene, r *rand.Rand) Fault {
	first := r.IntN(len(s.Replicas))
	return Fault{
		What:     "save the registry, and restore it",
		Replicas: []string{"backup"},
		Begin: func(ctx context.Context) (func() error, error) {
			dir, err := os.MkdirTemp("", "torture-backup-")
			if err != nil {
				return nil, err
			}
			file := filepath.Join(dir, "registry.snap")
			err = s.atAny(ctx, first, func(r *fleet.Replica) error {
				_, err := r.Lookupctl(ctx, "snapshot", "save", file)
				return err
			})
			return func() error {
				ctx := context.Background()
				err := s.atAny(ctx, first+1, func(r *fleet.Replica) error { return s.Restore(ctx, r, file) })
				return errors.Join(err, os.RemoveAll(dir))
			}, err
		},
	}
}

// atAny calls the given function for each replica in turn, until one call succeeds.
func (s *Scene) atAny(ctx context.Context, first int, do func(*fleet.Replica) error) error {
	_, err := fleet.Until(ctx, s.Longest+changeTimeout, func() error {
		first++
		return do(s.Replicas[first%len(s.Replicas)])
	})
	return err
}
