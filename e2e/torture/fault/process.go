package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
)

// kill ends random replicas as kill -9 does, and restarts them later.
func kill(s *Scene, r *rand.Rand) Fault { return Kill(s, some(s, r)...) }

// Kill ends these replicas, and restarts them later.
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

// kill ends replicas at once. It waits for a fault that expects one of them to end by itself.
func (s *Scene) kill(victims ...*fleet.Replica) {
	s.starting.Lock()
	defer s.starting.Unlock()
	for _, v := range victims {
		v.Process.Kill()
	}
}

func start(s *Scene, replicas []*fleet.Replica) error {
	s.starting.Lock()
	defer s.starting.Unlock()
	var errs []error
	for _, r := range replicas {
		if !r.Process.HasExited() {
			continue // the end of another fault has started it
		}
		s.Restarted(r.Name())
		errs = append(errs, r.Start())
	}
	return errors.Join(errs...)
}

// endsItself reports whether a replica that was just started ends by itself because of its data. Another fault may
// pause it meanwhile. So it counts as running only after some time, and once it answers.
func (s *Scene) endsItself(ctx context.Context, r *fleet.Replica) bool {
	begin, ended := time.Now(), false
	_, _ = fleet.Until(ctx, s.Longest+refusal, func() error {
		if ended = r.Process.HasExited(); ended {
			return nil
		}
		if time.Since(begin) < refusal {
			return errors.New("it runs")
		}
		_, err := r.Get(ctx, "/ping")
		return err
	})
	return ended
}

// Revive restarts replicas that have ended by themselves, as a service manager does.
func (s *Scene) Revive() error {
	return start(s, slices.DeleteFunc(slices.Clone(s.Replicas), func(r *fleet.Replica) bool {
		return !s.MayEnd(r.Name())
	}))
}

// pause pauses random replicas.
func pause(s *Scene, r *rand.Rand) Fault { return Pause(some(s, r)...) }

// Pause stops these replicas for a while.
func Pause(victims ...*fleet.Replica) Fault {
	return Fault{
		What:     "pause " + strings.Join(names(victims), ", "),
		Replicas: names(victims),
		Begin: func(context.Context) (func() error, error) {
			var stopped []interface{ Resume() error }
			for _, v := range victims {
				if v.Process.Pause() == nil { // otherwise another fault has ended it
					stopped = append(stopped, v.Process)
				}
			}
			return func() error {
				for _, p := range stopped {
					p.Resume() // fails only if it has ended meanwhile
				}
				return nil
			}, nil
		},
	}
}

// transfer makes another replica the leader.
func transfer(s *Scene, r *rand.Rand) Fault {
	from, to := one(s, r), one(s, r)
	return Fault{
		What:     "hand leadership to " + to.Name(),
		Replicas: []string{to.Name()},
		Length:   1,
		Begin: func(ctx context.Context) (func() error, error) {
			from.Transfer(ctx, to) // may be refused because of other faults
			return func() error { return nil }, nil
		},
	}
}
