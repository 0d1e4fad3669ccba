package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// detectTime is how long a replica may take to detect that its data is unusable.
const detectTime = 10 * time.Second

// wipe kills a replica and deletes its data. If another replica has lost its data and is not yet a
// voter again, wipe only kills the replica.
func wipe(s *Scene, r *rand.Rand) Fault {
	if !s.isWiped.CompareAndSwap(false, true) {
		return kill(s, r)
	}
	victim := one(s, r)
	return Fault{
		What:     "wipe the disk of " + victim.Name(),
		Replicas: []string{victim.Name()},
		Wipes:    true,
		Begin: func(context.Context) (func() error, error) {
			s.kill(victim)
			return func() error { return startAnew(s, victim) }, nil
		},
	}
}

// startAnew restarts a replica without data. The function also updates the replica's -join
// addresses, as an operator must: an empty replica can find its cluster only through -join, and the
// other replicas may have changed their addresses.
func startAnew(s *Scene, r *fleet.Replica) error {
	err := s.atRest(r, func(dataPath string) error {
		r.Readdress()
		return empty(dataPath)
	})
	return errors.Join(err, start(s, []*fleet.Replica{r}))
}

// atRest makes sure that the replica is not running, and then calls the given function with its
// data path.
func (s *Scene) atRest(r *fleet.Replica, change func(dataPath string) error) error {
	s.startMu.Lock()
	defer s.startMu.Unlock()
	// Another fault may have restarted the replica.
	r.Process.Kill()
	return change(r.DataPath())
}

// empty removes the contents of a directory, which may be a symlink to a disk.
func empty(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}

// corrupt flips bits in a stopped replica's Raft log. If the replica then refuses to start, it is
// restarted without data.
func corrupt(s *Scene, r *rand.Rand) Fault {
	if !s.isWiped.CompareAndSwap(false, true) {
		return kill(s, r)
	}
	victim, bits := one(s, r), 1+r.IntN(20)
	places := make([]float64, bits)
	for i := range places {
		places[i] = r.Float64()
	}
	return Fault{
		What:     fmt.Sprintf("flip %d bits in the log of %s", bits, victim.Name()),
		Replicas: []string{victim.Name()},
		Wipes:    true,
		Begin: func(context.Context) (func() error, error) {
			s.kill(victim)
			return func() error {
				err := s.atRest(victim, func(dir string) error { return flip(filepath.Join(dir, "raft.db"), places) })
				if err == nil {
					err = start(s, []*fleet.Replica{victim})
				}
				// The replica keeps running if only unused pages were hit.
				if err != nil || !s.exitsOnItsOwn(context.Background(), victim) {
					return err
				}
				return startAnew(s, victim)
			}, nil
		},
	}
}

// flip flips one bit at each of the given positions in a file. A position is a fraction of the
// file's size. If another fault has filled the disk, a write to a hole in the sparse file fails,
// and flip skips that position.
func flip(path string, places []float64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	for _, place := range places {
		var one [1]byte
		at := int64(place * float64(info.Size()))
		if _, err := f.ReadAt(one[:], at); err != nil {
			return err
		}
		one[0] ^= 1 << (at % 8)
		if _, err := f.WriteAt(one[:], at); err != nil && !errors.Is(err, syscall.ENOSPC) {
			return err
		}
	}
	return nil
}
