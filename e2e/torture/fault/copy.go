package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
)

const copyTimeout = 60 * time.Second

// OlderCopy restarts victim from an outdated copy of its data. It takes the copy, kills the replica
// passed as behind, and calls change. It then kills the replica passed as knowing, which is the
// only other one that has the change, and restores the copy. Neither of the two remaining replicas
// has the change now, so they must not form a quorum.
func OlderCopy(s *Scene, victim, knowing, behind *fleet.Replica, change func() error) Fault {
	return Fault{
		What:     "older copy of the data of " + victim.Name(),
		Replicas: names(s.Replicas),
		Begin: func(ctx context.Context) (func() error, error) {
			older := victim.DataPath() + ".older"
			copied := s.atRest(victim, func(data string) error { return copyFiles(older, data) })
			if err := errors.Join(copied, start(s, []*fleet.Replica{victim}), s.allReady(ctx)); err != nil {
				return nil, err
			}
			behind.Process.Kill()
			changed := change()
			knowing.Process.Kill()
			err := s.atRest(victim, func(data string) error { return errors.Join(empty(data), copyFiles(data, older)) })
			err = errors.Join(changed, err, start(s, []*fleet.Replica{victim, behind}))
			return func() error {
				if err := start(s, []*fleet.Replica{knowing}); err != nil || !victim.Process.HasExited() {
					return err
				}
				s.wiped.Store(true)
				// Restart the victim without data, as the replicas that reject the copy advise.
				return startAnew(s, victim)
			}, err
		},
	}
}

func (s *Scene) allReady(ctx context.Context) error {
	_, err := fleet.Until(ctx, copyTimeout, func() error { return s.AllVote(ctx) })
	return err
}

// copyFiles copies the files of one directory into another.
func copyFiles(to, from string) error {
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	if out, err := exec.Command("cp", "-a", from+"/.", to).CombinedOutput(); err != nil {
		return fmt.Errorf("copy a data path: %w: %s", err, out)
	}
	return nil
}
