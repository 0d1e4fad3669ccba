package torture

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/raftlookupd/raftlookupd/e2e/disk"
	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/netlab"
	"github.com/raftlookupd/raftlookupd/e2e/torture/fault"
)

// diskSize is more than a log and its snapshots need. Only written data takes space.
const diskSize = 1 << 30

// disks has the disks for the replicas' data, by the replicas' names.
type disks map[string]*disk.Disk

// makeDisks gives each replica a disk of its own. Where that is not possible, it logs which faults are left out.
func (c *Config) makeDisks(f *fleet.Fleet) disks {
	if err := netlab.CheckMemory(); err != nil {
		c.Log.Warn("no process can be limited: f15 leaves memory alone", "error", err)
	}
	if slices.Contains(c.Faults, fault.SlowDisk) {
		for _, r := range f.Replicas {
			if err := r.MaySlowSyncs(); err != nil {
				c.Log.Warn("no disk can be slowed down: f20 does nothing", "error", err)
				break
			}
		}
	}
	all := disks{}
	for _, r := range f.Replicas {
		if err := all.add(r); err != nil {
			c.Log.Warn("no disk can be made that breaks: f13 is a mere kill, and f15 leaves disks alone", "error", err)
			break
		}
	}
	return all
}

// add gives a replica that has never run a disk of its own.
func (all disks) add(r *fleet.Replica) error {
	d, err := disk.New(filepath.Join(r.Dir, "disk"), diskSize)
	if err != nil {
		return err
	}
	all[r.Name()] = d
	data := filepath.Join(d.Dir, "data")
	return errors.Join(os.Mkdir(data, 0o755), os.Symlink(data, r.DataPath()))
}

// remove copies the content of the disks into the result, and unmounts them. A running process keeps its disk until it
// ends.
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
