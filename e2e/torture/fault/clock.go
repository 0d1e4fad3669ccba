package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
)

// jumpPatience is how long to wait for a moment in which the clock of a busy process can be changed.
const jumpPatience = 10 * time.Second

// jump changes a replica's wall clock, forwards or back, and corrects it at the end. Or it restarts a replica with
// another monotonic clock, as on another machine.
func jump(s *Scene, r *rand.Rand) Fault {
	victim, by := one(s, r), time.Second<<r.IntN(25) // up to a year
	if r.IntN(2) == 0 {
		by = -by
	}
	if r.IntN(2) == 0 || runtime.GOARCH != "amd64" { // see SetWallClock
		return restartElsewhen(s, victim, by)
	}
	return Fault{
		What:     fmt.Sprintf("the clock of %s jumps by %v", victim.Name(), by),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			return func() error { return setClock(ctx, victim, 0) }, setClock(ctx, victim, by)
		},
	}
}

// spread makes the wall clocks of all replicas differ by up to 12 hours, and corrects them at the
// end. Replicas must notice nothing, so it excuses no violation. In secured runs all are ahead,
// because their certificates begin an hour before the run.
func spread(s *Scene, r *rand.Rand) Fault {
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

// setClock makes the wall clock of a replica's process differ from the machine's by ahead.
func setClock(ctx context.Context, v *fleet.Replica, ahead time.Duration) error {
	p := v.Process
	_, err := fleet.Until(ctx, jumpPatience, func() error {
		if p.HasExited() || runtime.GOARCH != "amd64" { // another fault has ended it; or see SetWallClock
			return nil
		}
		return p.SetWallClock(ahead)
	})
	return err
}

func restartElsewhen(s *Scene, victim *fleet.Replica, by time.Duration) Fault {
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
				victim.SetUptime(max(by, -time.Duration(up.Nano()/2))) // no clock may be below 0
				return start(s, []*fleet.Replica{victim})
			}, nil
		},
	}
}
