package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
)

// changePatience is how long a change of the members may take if nothing else is broken.
const changePatience = 60 * time.Second

// changeMembers changes the members with lookupctl, as an operator does. It only kills a replica if another one has
// lost its data and does not vote again yet.
func changeMembers(s *Scene, r *rand.Rand) Fault {
	draw := []func(*Scene, *rand.Rand) Fault{wipe, enlarge, replace}[r.IntN(3)]
	if s.Wiped() {
		draw = kill
	}
	return draw(s, r)
}

// enlarge makes one more replica join. Later that replica leaves, or it dies and is removed.
func enlarge(s *Scene, r *rand.Rand) Fault {
	s.wiped.Store(true)
	end, what := s.leave, "one more replica, which leaves"
	if r.IntN(2) == 0 {
		end, what = s.bury, "one more replica, which dies"
	}
	return Fault{
		What:     what,
		Replicas: []string{s.SpareName()},
		Joins:    true,
		Begin:    func(ctx context.Context) (func() error, error) { return end, s.join(ctx) },
	}
}

// replace makes another replica take the place of a dead one. Then the dead one comes back without data, and takes its
// place again.
func replace(s *Scene, r *rand.Rand) Fault {
	s.wiped.Store(true)
	victim := one(s, r)
	return Fault{
		What:     "replace " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			s.kill(victim)
			err := s.join(ctx)
			if err == nil {
				err = s.remove(ctx, victim)
			}
			return func() error { return errors.Join(startAnew(s, victim), s.leave()) }, err
		},
	}
}

// join starts the spare replica without data, and returns when it votes.
func (s *Scene) join(ctx context.Context) (err error) {
	if s.spare == nil {
		s.spare, err = s.Spare()
	}
	if err == nil {
		err = errors.Join(os.RemoveAll(s.spare.DataPath()), s.spare.Start())
	}
	if err != nil {
		return err
	}
	tries := 0
	_, err = fleet.Until(ctx, s.Longest+changePatience, func() error {
		status, err := s.spare.Status(ctx)
		if votes := status.Role == "voter" || status.Role == "leader"; err == nil && votes && len(status.Members) > 1 {
			return nil
		}
		tries++
		_, err = s.spare.Lookupctl(ctx, "join", "--timeout", "20s", s.Replicas[tries%len(s.Replicas)].IP)
		return errors.Join(errors.New("it does not vote"), err)
	})
	return err
}

// leave makes the spare replica leave, and stops it.
func (s *Scene) leave() error {
	ctx := context.Background()
	_, err := fleet.Until(ctx, s.Longest+changePatience, func() error {
		if fleet.Lack(ctx, s.spare.Name(), s.Replicas...) == nil {
			return nil
		}
		_, err := s.spare.Lookupctl(ctx, "leave", "--timeout", "20s")
		return errors.Join(errors.New("it has not left everywhere"), err)
	})
	s.spare.Process.Kill()
	return err
}

// bury kills the spare replica, and removes it.
func (s *Scene) bury() error {
	s.spare.Process.Kill()
	return s.remove(context.Background(), s.spare)
}

// remove removes a dead replica from the cluster. The end of another fault may start it meanwhile.
func (s *Scene) remove(ctx context.Context, dead *fleet.Replica) error {
	tries, others := 0, s.Others(dead)
	_, err := fleet.Until(ctx, s.Longest+changePatience, func() error {
		dead.Process.Kill()
		if fleet.Lack(ctx, dead.Name(), others...) == nil { // an answer may have been lost
			return nil
		}
		tries++
		_, err := others[tries%len(others)].Lookupctl(ctx, "remove", dead.Name())
		return err
	})
	return err
}
