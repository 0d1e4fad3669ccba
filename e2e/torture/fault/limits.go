package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"

	"golang.org/x/sys/unix"
)

// exhaust leaves a process no free file descriptors.
func exhaust(s *Scene, r *rand.Rand) Fault {
	victim := one(s, r)
	return Fault{
		What:     "no file descriptors at " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(context.Context) (func() error, error) {
			pid := victim.Process.Pid()
			open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
			if err != nil { // another fault has ended it
				return func() error { return nil }, nil
			}
			var before unix.Rlimit
			if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &before); err != nil {
				return nil, err
			}
			few := unix.Rlimit{Cur: uint64(len(open)), Max: before.Max}
			before.Cur = before.Max // as a Go program sets it; the limit may be that of another fault of this kind
			return func() error {
				unix.Prlimit(pid, unix.RLIMIT_NOFILE, &before, nil) // fails only if the process has ended
				return nil
			}, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &few, nil)
		},
	}
}
