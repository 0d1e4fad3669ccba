package fault

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// squeeze limits a replica's memory. The kernel may kill the replica as a result.
func squeeze(s *Scene, r *rand.Rand) Fault {
	if netlab.CheckMemory() != nil {
		return exhaust(s, r)
	}
	victim, size := one(s, r), int64(2<<20)<<r.IntN(5)
	return Fault{
		What:     fmt.Sprintf("%d MiB of memory left at %s", size>>20, victim.Name()),
		Replicas: []string{victim.Name()},
		Begin: func(context.Context) (func() error, error) {
			s.mayEnd.Store(victim.Name(), true)
			if victim.Process.HasExited() {
				return func() error { return nil }, nil
			}
			return victim.Process.LimitMemory(size)
		},
	}
}
