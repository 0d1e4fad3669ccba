package torture

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/raftlookupd/raftlookupd/e2e/internal/disk"
	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/fault"
)

// diskSize is ample for a log and its snapshots. The image is sparse.
const diskSize = 1 << 30

// disks maps each replica's name to the disk that holds its data.
type disks map[string]*disk.Disk

// makeDisks gives each replica its own disk. If the host cannot create disks, makeDisks logs which
// faults are affected.
func (c *Config) makeDisks(f *fleet.Fleet) disks {
	if err := netlab.CheckMemory(); err != nil {
		c.Log.Warn("cannot limit memory, so f15 will not", "error", err)
	}
	if slices.Contains(c.Faults, fault.SlowDisk) {
		for _, r := range f.Replicas {
			if err := r.MaySlowSyncs(); err != nil {
				c.Log.Warn("cannot slow down disks, so f20 does nothing", "error", err)
				break
			}
		}
	}
	all := disks{}
	for _, r := range f.Replicas {
		if err := all.add(r); err != nil {
			c.Log.Warn("cannot create breakable disks, so f13 is a plain kill and f15 spares disks", "error", err)
			break
		}
	}
	return all
}

// add creates a separate disk for a replica. The replica must not have started yet.
func (all disks) add(r *fleet.Replica) error {
	d, err := disk.New(filepath.Join(r.Dir, "disk"), diskSize)
	if err != nil {
		return err
	}
	all[r.Name()] = d
	data := filepath.Join(d.Dir, "data")
	return errors.Join(os.Mkdir(data, 0o755), os.Symlink(data, r.DataPath()))
}

// remove copies the disks' contents into the result directory and unmounts them. A disk stays in
// use until its replica exits.
func (all disks) remove(replicas []*fleet.Replica) error {
	var errs []error
	for _, r := range replicas {
		d, has := all[r.Name()]
		if !has {
			continue
		}
		errs = append(errs, os.Remove(r.DataPath()))
		if out, err := exec.Command("cp", "-a", filepath.Join(d.Dir, "data"),
			r.DataPath()).CombinedOutput(); err != nil {
			errs = append(errs, fmt.Errorf("copy the data of %s: %w: %s", r.Name(), err, out))
		}
		errs = append(errs, d.Close(), os.RemoveAll(filepath.Join(r.Dir, "disk")))
	}
	return errors.Join(errs...)
}
