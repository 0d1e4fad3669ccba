package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// move changes the peer addresses of some replicas and restarts those replicas with the new
// addresses. The change happens either while the replicas run or after they have been killed. The
// victims either get unused addresses or swap addresses among themselves. The addresses that
// clients use stay the same.
func move(s *Scene, r *rand.Rand) Fault {
	victims, running, swap := pickReplicas(s, r), r.IntN(2) == 0, r.IntN(3) == 0
	what := strings.Join(names(victims), ", ") + " move"
	if swap = swap && len(victims) > 1; swap {
		what = strings.Join(names(victims), ", ") + " swap addresses"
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
	s.startMu.Lock()
	defer s.startMu.Unlock()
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

// settle kills the victims, whose flags still have the old addresses, and updates the flags.
func (s *Scene) settle(victims []*fleet.Replica) error {
	s.startMu.Lock()
	defer s.startMu.Unlock()
	for _, v := range victims {
		v.Process.Kill()
		v.Readdress()
	}
	return nil
}
