package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
)

// losePower kills replicas and discards their unsynced writes.
func losePower(s *Scene, r *rand.Rand) Fault {
	victims := pickReplicas(s, r)
	return Fault{
		What:     "cut the power of " + strings.Join(names(victims), ", "),
		Replicas: names(victims),
		Begin: func(context.Context) (func() error, error) {
			// Keep other faults from starting a replica until the unsynced writes have been
			// discarded.
			s.startMu.Lock()
			defer s.startMu.Unlock()
			var errs []error
			for _, v := range victims {
				v.Process.Kill()
			}
			for _, v := range victims {
				if d := s.Disks[v.Name()]; d != nil {
					errs = append(errs, d.LosePower())
				}
			}
			return func() error { return start(s, victims) }, errors.Join(errs...)
		},
	}
}
