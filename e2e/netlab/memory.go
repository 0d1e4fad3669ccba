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

// groups is where the kernel's memory controller is (version 1 of control groups).
const groups = "/sys/fs/cgroup/memory"

// CheckMemory returns nil if LimitMemory works here.
func CheckMemory() error {
	_, err := ownGroup()
	return err
}

// LimitMemory lets the process use size more bytes than now, until end is called. Beyond that the kernel kills it.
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

// ownGroup returns the control group of this process, which programs that it starts inherit.
func ownGroup() (string, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		if _, path, found := strings.Cut(lines.Text(), ":memory:"); found {
			return filepath.Join(groups, path), nil
		}
	}
	return "", errors.Join(errors.New("there is no memory controller of version 1 at "+groups), err)
}

// sweepGroups removes the groups of processes that have ended.
func sweepGroups() error {
	all, err := filepath.Glob(filepath.Join(groups, mark+"-*"))
	for _, group := range all {
		if abandoned(filepath.Base(group)) {
			// another process may sweep at the same time
			if gone := os.Remove(group); !errors.Is(gone, os.ErrNotExist) {
				err = errors.Join(err, gone)
			}
		}
	}
	return err
}
