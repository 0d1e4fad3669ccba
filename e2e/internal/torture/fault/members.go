package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// changeTimeout is how long a membership change may take if no other fault is active.
const changeTimeout = 60 * time.Second

// changeMembers changes the membership with lookupctl, as an operator would. If a replica has lost
// its data and is not yet a voter again, changeMembers only kills a replica.
func changeMembers(s *Scene, r *rand.Rand) Fault {
	draw := []func(*Scene, *rand.Rand) Fault{wipe, enlarge, replace}[r.IntN(3)]
	if s.Wiped() {
		draw = kill
	}
	return draw(s, r)
}

// enlarge adds one more replica, which later either leaves or is killed and removed.
func enlarge(s *Scene, r *rand.Rand) Fault {
	s.isWiped.Store(true)
	end, what := s.leave, "one more replica, which leaves"
	if r.IntN(2) == 0 {
		end, what = s.killAndRemove, "one more replica, which dies"
	}
	return Fault{
		What:     what,
		Replicas: []string{s.SpareName()},
		Joins:    true,
		Begin:    func(ctx context.Context) (func() error, error) { return end, s.join(ctx, s.Replicas) },
	}
}

// replace kills a replica and replaces it with the spare replica. When the fault ends, the victim
// returns without data, and the spare replica leaves.
func replace(s *Scene, r *rand.Rand) Fault {
	s.isWiped.Store(true)
	victim := one(s, r)
	return Fault{
		What:     "replace " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			s.kill(victim)
			err := s.join(ctx, s.Others(victim))
			if err == nil {
				err = s.remove(ctx, victim)
			}
			return func() error { return errors.Join(startAnew(s, victim), s.leave()) }, err
		},
	}
}

// join starts the spare replica without data and waits until it is a voter. That needs a quorum, so
// join restarts any of the survivors that another fault has ended.
func (s *Scene) join(ctx context.Context, survivors []*fleet.Replica) (err error) {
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
	_, err = fleet.Until(ctx, s.Longest+changeTimeout, func() error {
		status, err := s.spare.Status(ctx)
		if votes := status.Role == "voter" || status.Role == "leader"; err == nil && votes && len(status.Members) > 1 {
			return nil
		}
		tries++
		_, err = s.spare.Lookupctl(ctx, "join", "--timeout", "20s", s.Replicas[tries%len(s.Replicas)].IP)
		if err != nil {
			err = errors.Join(err, s.reviveAmong(survivors))
		}
		return errors.Join(errors.New("the spare replica is not a voter"), err)
	})
	return err
}

// leave makes the spare replica leave the cluster, and stops it. Every replica must confirm that, so
// leave restarts any that another fault has ended.
func (s *Scene) leave() error {
	ctx := context.Background()
	_, err := fleet.Until(ctx, s.Longest+changeTimeout, func() error {
		if fleet.Lack(ctx, s.spare.Name(), s.Replicas...) == nil {
			return nil
		}
		_, err := s.spare.Lookupctl(ctx, "leave", "--timeout", "20s")
		return errors.Join(errors.New("some replicas still list the spare one"), err, s.Revive())
	})
	s.spare.Process.Kill()
	return err
}

// killAndRemove kills the spare replica and removes it from the cluster.
func (s *Scene) killAndRemove() error {
	s.spare.Process.Kill()
	return s.remove(context.Background(), s.spare)
}

// remove removes a dead replica from the cluster. Another fault may restart the replica meanwhile,
// so the replica is killed again before each attempt.
func (s *Scene) remove(ctx context.Context, dead *fleet.Replica) error {
	tries, others := 0, s.Others(dead)
	_, err := fleet.Until(ctx, s.Longest+changeTimeout, func() error {
		dead.Process.Kill()
		// An earlier attempt may have succeeded without our seeing the response.
		if fleet.Lack(ctx, dead.Name(), others...) == nil {
			return nil
		}
		tries++
		_, err := others[tries%len(others)].Lookupctl(ctx, "remove", dead.Name())
		if err != nil { // Another fault may have ended a replica that must confirm the removal.
			err = errors.Join(err, s.reviveAmong(others))
		}
		return err
	})
	return err
}
