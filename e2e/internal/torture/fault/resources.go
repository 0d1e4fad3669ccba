package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/internal/disk"
)

// starve deprives a replica of file descriptors, memory or disk space, or makes its disk hang.
func starve(s *Scene, r *rand.Rand) Fault {
	return []func(*Scene, *rand.Rand) Fault{exhaust, squeeze, fill, freeze}[r.IntN(4)](s, r)
}

// fill fills the disks of some replicas.
func fill(s *Scene, r *rand.Rand) Fault {
	return breakDisks(s, r, "full disk at ", (*disk.Disk).Fill)
}

// freeze makes the disks of some replicas hang.
func freeze(s *Scene, r *rand.Rand) Fault {
	return breakDisks(s, r, "hung disk at ", func(d *disk.Disk) (func() error, error) { return d.Thaw, d.Freeze() })
}

func breakDisks(s *Scene, r *rand.Rand, what string, how func(*disk.Disk) (func() error, error)) Fault {
	victims := pickReplicas(s, r)
	return Fault{
		What:     what + strings.Join(names(victims), ", "),
		Replicas: names(victims),
		Begin: func(context.Context) (func() error, error) {
			var errs []error
			var ends []func() error
			for _, v := range victims {
				s.mayEnd.Store(v.Name(), true)
				if d := s.Disks[v.Name()]; d != nil {
					end, err := how(d)
					ends, errs = append(ends, end), append(errs, err)
				}
			}
			return func() error {
				var errs []error
				for _, end := range ends {
					errs = append(errs, end())
				}
				return errors.Join(errs...)
			}, errors.Join(errs...)
		},
	}
}
