package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
)

// move gives replicas other addresses for each other, and restarts them with these. The addresses change while the
// replicas run, or after they were killed. They are new, or those of other replicas. Clients know the replicas by
// names.
func move(s *Scene, r *rand.Rand) Fault {
	victims, running, swap := some(s, r), r.IntN(2) == 0, r.IntN(3) == 0
	what := strings.Join(names(victims), ", ") + " move"
	if swap = swap && len(victims) > 1; swap {
		what = strings.Join(names(victims), ", ") + " change their addresses with each other"
	}
	if running {
		what += " while running"
	}
	return Fault{
		What:     what,
		Replicas: names(victims),
		Begin: func(context.Context) (func() error, error) {
			if !running {
				s.kill(victims...)
			}
			return func() error { return errors.Join(s.settle(victims), start(s, victims)) }, s.readdress(victims, swap)
		},
	}
}

// readdress changes the addresses of the victims.
func (s *Scene) readdress(victims []*fleet.Replica, swap bool) error {
	s.starting.Lock()
	defer s.starting.Unlock()
	var to []string
	for _, v := range victims {
		to = append(to, v.PeerIP())
	}
	to = append(to[1:], to[0])
	var errs []error
	for i, v := range victims {
		if !swap {
			to[i] = s.Lab.NewAddress()
		}
		errs = append(errs, v.Move(to[i]))
	}
	return errors.Join(errs...)
}

// settle stops replicas whose flags have old addresses, and corrects the flags.
func (s *Scene) settle(victims []*fleet.Replica) error {
	s.starting.Lock()
	defer s.starting.Unlock()
	for _, v := range victims {
		v.Process.Kill()
		v.Readdress()
	}
	return nil
}
