package traffic

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// Measure records the resource use of each replica. Call it while no fault is active.
func (t *Traffic) Measure(ctx context.Context) error {
	for _, r := range t.fleet.Replicas {
		if _, err := fleet.Until(ctx, convergeTimeout, func() error { return t.measure(ctx, r) }); err != nil {
			return fmt.Errorf("measure the resource use of %s: %w", r.Name(), err)
		}
	}
	return nil
}

func (t *Traffic) measure(ctx context.Context, r *fleet.Replica) error {
	log, err := os.Stat(filepath.Join(r.DataPath(), "raft.db"))
	if err != nil {
		return err
	}
	u := history.Usage{
		Replica:   r.Name(),
		Life:      t.life(r.Name()),
		At:        t.now(),
		Disk:      size(r.DataPath()),
		Log:       log.Size(),
		Snapshots: size(filepath.Join(r.DataPath(), "snapshots")),
	}
	profile, err := r.Ask(ctx, "GET", "/debug/pprof/goroutine?debug=1")
	if err != nil {
		return err
	}
	fmt.Sscanf(string(profile.Body), "goroutine profile: total %d", &u.Goroutines)
	if u.Descriptors, u.Memory, err = resourceUsage(r); err == nil {
		t.out.Add(u)
	}
	return err
}

// resourceUsage returns the number of open descriptors and the anonymous memory, in bytes, of a
// replica's process (proc(5)).
func resourceUsage(r *fleet.Replica) (descriptors int, memory int64, err error) {
	proc := fmt.Sprintf("/proc/%d", r.Process.Pid())
	open, err := os.ReadDir(proc + "/fd")
	if err != nil {
		return 0, 0, err
	}
	status, err := os.ReadFile(proc + "/status")
	for lines := bufio.NewScanner(bytes.NewReader(status)); lines.Scan(); {
		if kb, is := strings.CutPrefix(lines.Text(), "RssAnon:"); is {
			number, _, _ := strings.Cut(strings.TrimSpace(kb), " ")
			memory, err = strconv.ParseInt(number, 10, 64)
		}
	}
	return len(open), memory << 10, err
}

// size returns the total size of the files below dir, which may be a symlink. It ignores files that
// disappear meanwhile.
func size(dir string) int64 {
	var sum int64
	_ = filepath.WalkDir(dir+"/", func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			sum += info.Size()
		}
		return nil
	})
	return sum
}
