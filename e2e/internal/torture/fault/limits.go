package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"

	"golang.org/x/sys/unix"
)

// exhaust lowers a replica's open-file limit so that it has no free descriptors.
func exhaust(s *Scene, r *rand.Rand) Fault {
	victim := one(s, r)
	return Fault{
		What:     "no file descriptors at " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(context.Context) (func() error, error) {
			pid := victim.Process.Pid()
			open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
			// Another fault has killed the process.
			if err != nil {
				return func() error { return nil }, nil
			}
			var before unix.Rlimit
			if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &before); err != nil {
				return nil, err
			}
			few := unix.Rlimit{Cur: uint64(len(open)), Max: before.Max}
			// When the fault ends, set the soft limit to the hard limit, as Go does at startup. Do
			// not restore the current soft limit, because an overlapping fault may have lowered it.
			before.Cur = before.Max
			return func() error {
				// Prlimit fails only if the process has exited.
				unix.Prlimit(pid, unix.RLIMIT_NOFILE, &before, nil)
				return nil
			}, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &few, nil)
		},
	}
}
