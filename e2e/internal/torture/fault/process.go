package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// kill calls Kill with randomly chosen replicas.
func kill(s *Scene, r *rand.Rand) Fault { return Kill(s, pickReplicas(s, r)...) }

// Kill kills the victims with SIGKILL, and restarts them when the fault ends.
func Kill(s *Scene, victims ...*fleet.Replica) Fault {
	return Fault{
		What:     "kill " + strings.Join(names(victims), ", "),
		Replicas: names(victims),
		Begin: func(context.Context) (func() error, error) {
			s.kill(victims...)
			return func() error { return start(s, victims) }, nil
		},
	}
}

// kill kills the victims. If another fault is checking whether a replica exits on its own, kill
// waits for that check to finish.
func (s *Scene) kill(victims ...*fleet.Replica) {
	s.startMu.Lock()
	defer s.startMu.Unlock()
	for _, v := range victims {
		v.Process.Kill()
	}
}

func start(s *Scene, replicas []*fleet.Replica) error {
	s.startMu.Lock()
	defer s.startMu.Unlock()
	var errs []error
	for _, r := range replicas {
		if !r.Process.HasExited() {
			// Another fault has already restarted the replica.
			continue
		}
		s.Restarted(r.Name())
		errs = append(errs, r.Start())
	}
	return errors.Join(errs...)
}

// exitsOnItsOwn reports whether a replica that has just been started exits because of its data. To
// count as running, the replica must still respond after detectTime. Merely being alive is not
// enough, because another fault may have paused the process before it could exit.
func (s *Scene) exitsOnItsOwn(ctx context.Context, r *fleet.Replica) bool {
	begin, ended := time.Now(), false
	_, _ = fleet.Until(ctx, s.Longest+detectTime, func() error {
		if ended = r.Process.HasExited(); ended {
			return nil
		}
		if time.Since(begin) < detectTime {
			return errors.New("still running")
		}
		_, err := r.Get(ctx, "/ping")
		return err
	})
	return ended
}

// Revive restarts the replicas that have exited because of a fault, as a service manager would.
func (s *Scene) Revive() error { return s.reviveAmong(s.Replicas) }

func (s *Scene) reviveAmong(replicas []*fleet.Replica) error {
	return start(s, slices.DeleteFunc(slices.Clone(replicas), func(r *fleet.Replica) bool {
		return !s.MayEnd(r.Name())
	}))
}

// pause calls Pause with randomly chosen replicas.
func pause(s *Scene, r *rand.Rand) Fault { return Pause(pickReplicas(s, r)...) }

// Pause suspends the victims with SIGSTOP until the fault ends.
func Pause(victims ...*fleet.Replica) Fault {
	return Fault{
		What:     "pause " + strings.Join(names(victims), ", "),
		Replicas: names(victims),
		Begin: func(context.Context) (func() error, error) {
			var stopped []interface{ Resume() error }
			for _, v := range victims {
				// Pause fails if another fault has killed the process.
				if v.Process.Pause() == nil {
					stopped = append(stopped, v.Process)
				}
			}
			return func() error {
				for _, p := range stopped {
					// Resume fails only if the process has exited.
					p.Resume()
				}
				return nil
			}, nil
		},
	}
}

// transfer transfers leadership to a random replica.
func transfer(s *Scene, r *rand.Rand) Fault {
	from, to := one(s, r), one(s, r)
	return Fault{
		What:     "transfer leadership to " + to.Name(),
		Replicas: []string{to.Name()},
		Length:   1,
		Begin: func(ctx context.Context) (func() error, error) {
			// Ignore the error, because other faults may make the transfer fail.
			from.Transfer(ctx, to)
			return func() error { return nil }, nil
		},
	}
}
