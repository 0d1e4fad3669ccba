package netlab

import (
	"bufio"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// groups is the mount point of the cgroup v1 memory controller.
const groups = "/sys/fs/cgroup/memory"

// CheckMemory returns an error if LimitMemory cannot work on this host.
func CheckMemory() error {
	_, err := ownGroup()
	return err
}

// LimitMemory limits the process's further allocations to the given number of bytes, until the
// returned function is called. The kernel kills the process if it exceeds the limit.
func (p *Process) LimitMemory(size int64) (end func() error, err error) {
	me, err := self()
	if err != nil {
		return nil, err
	}
	home, err := ownGroup()
	if err != nil {
		return nil, err
	}
	group, err := os.MkdirTemp(groups, me.prefix())
	if err != nil {
		return nil, err
	}
	move := func(to string) error {
		err := os.WriteFile(filepath.Join(to, "cgroup.procs"), []byte(strconv.Itoa(p.Pid())), 0)
		if p.HasExited() {
			return nil
		}
		return err
	}
	end = func() error { return errors.Join(move(home), os.Remove(group)) }
	limit := os.WriteFile(filepath.Join(group, "memory.limit_in_bytes"), []byte(strconv.FormatInt(size, 10)), 0)
	return end, errors.Join(limit, move(group))
}

// ownGroup returns the memory cgroup of this process. Child processes inherit that cgroup.
func ownGroup() (string, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		if _, path, found := strings.Cut(lines.Text(), ":memory:"); found {
			return filepath.Join(groups, path), nil
		}
	}
	return "", errors.Join(errors.New("no cgroup v1 memory controller at "+groups), err)
}

// sweepGroups removes the cgroups that exited processes have left behind.
func sweepGroups() error {
	all, err := filepath.Glob(filepath.Join(groups, mark+"-*"))
	for _, group := range all {
		if abandoned(filepath.Base(group)) {
			// Another process may be sweeping at the same time.
			if gone := os.Remove(group); !errors.Is(gone, os.ErrNotExist) {
				err = errors.Join(err, gone)
			}
		}
	}
	return err
}
