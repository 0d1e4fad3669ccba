package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// jumpTimeout bounds the attempts to patch a process's clock, which can fail while the process is
// busy.
const jumpTimeout = 10 * time.Second

// jump steps a replica's wall clock forward or back until the fault ends. Alternatively, the fault
// restarts the replica with a different monotonic clock, as if on another machine.
func jump(s *Scene, r *rand.Rand) Fault {
	// The clock jumps by up to a year.
	victim, by := one(s, r), time.Second<<r.IntN(25)
	if r.IntN(2) == 0 {
		by = -by
	}
	// SetWallClock works only on amd64.
	if r.IntN(2) == 0 || runtime.GOARCH != "amd64" {
		return restartWithOtherUptime(s, victim, by)
	}
	return Fault{
		What:     fmt.Sprintf("the clock of %s jumps by %v", victim.Name(), by),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			return func() error { return setClock(ctx, victim, 0) }, setClock(ctx, victim, by)
		},
	}
}

// skewClocks offsets each replica's wall clock by up to 12 hours until the fault ends. Clock skew
// must have no visible effect, so all invariants still apply. In secured runs, clocks are only set
// ahead. The certificates become valid an hour before the run, so a clock that is further behind
// would reject them.
func skewClocks(s *Scene, r *rand.Rand) Fault {
	const most = 12 * time.Hour
	f := Fault{What: "the clocks are off by", Replicas: []string{"clocks"}}
	by := map[*fleet.Replica]time.Duration{}
	for _, v := range s.Replicas {
		by[v] = time.Duration(r.Int64N(int64(most))).Truncate(time.Second)
		if r.IntN(2) == 0 && s.Security == nil {
			by[v] = -by[v]
		}
		f.What += fmt.Sprintf(" %v", by[v])
	}
	f.Begin = func(ctx context.Context) (func() error, error) {
		set := func(factor time.Duration) (err error) {
			for v, by := range by {
				err = errors.Join(err, setClock(ctx, v, factor*by))
			}
			return err
		}
		return func() error { return set(0) }, set(1)
	}
	return f
}

// setClock sets the wall clock of a replica's process ahead of the host's.
func setClock(ctx context.Context, v *fleet.Replica, ahead time.Duration) error {
	p := v.Process
	_, err := fleet.Until(ctx, jumpTimeout, func() error {
		// Another fault may have killed the process, and SetWallClock works only on amd64.
		if p.HasExited() || runtime.GOARCH != "amd64" {
			return nil
		}
		return p.SetWallClock(ahead)
	})
	return err
}

func restartWithOtherUptime(s *Scene, victim *fleet.Replica, by time.Duration) Fault {
	return Fault{
		What:     fmt.Sprintf("kill %s, whose monotonic clock is %v off afterwards", victim.Name(), by),
		Replicas: []string{victim.Name()},
		Begin: func(context.Context) (func() error, error) {
			s.kill(victim)
			return func() error {
				var up unix.Timespec
				if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &up); err != nil {
					return err
				}
				// Limit a backward step to half the host's uptime, because a monotonic clock cannot
				// be negative.
				victim.SetUptime(max(by, -time.Duration(up.Nano()/2)))
				return start(s, []*fleet.Replica{victim})
			}, nil
		},
	}
}
