package netlab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// namespaces is the folder in which ip keeps the names of namespaces.
const namespaces = "/run/netns"

// Check returns nil if labs can be made here. ErrNotPermitted means that this user or kernel cannot, and any other
// error that a program is missing. Calls of one process must not overlap.
func Check() error {
	var missing []error
	for program, pkg := range map[string]string{"ip": "iproute2", "nft": "nftables"} {
		if _, err := exec.LookPath(program); err != nil {
			missing = append(missing, fmt.Errorf("%s is not installed (Debian package %s)", program, pkg))
		}
	}
	if len(missing) > 0 {
		return errors.Join(missing...)
	}
	owner, err := self()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotPermitted, err)
	}
	trial := owner.prefix() + "trial-check"
	if err := ip("netns", "add", trial); err != nil {
		return fmt.Errorf("%w: %w", ErrNotPermitted, err)
	}
	defer ip("netns", "delete", trial)
	if out, err := exec.Command("ip", "netns", "exec", trial, "nft", "add", "table", "inet",
		"lab").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: nft: %w: %s", ErrNotPermitted, err, out)
	}
	return nil
}

// ErrNotPermitted means that this user or this kernel cannot make network namespaces.
var ErrNotPermitted = errors.New("network namespaces cannot be made here")

// process identifies a process. Process ids are used again, but not with the same start time.
type process struct {
	pid   int
	start string // in clock ticks since the machine started
}

const mark = "netlab"

func (p process) prefix() string { return fmt.Sprintf("%s-%d-%s-", mark, p.pid, p.start) }

func self() (process, error) { return running(os.Getpid()) }

// running returns the process with that id (proc(5), /proc/pid/stat).
func running(pid int) (process, error) {
	const startTime = 20 // the field, counted from the one after the program's name in parentheses
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return process{}, err
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) < startTime {
		return process{}, fmt.Errorf("/proc/%d/stat has %d fields", pid, len(fields))
	}
	return process{pid: pid, start: fields[startTime-1]}, nil
}

// owner returns the process that has made a name, or false if no lab has.
func owner(name string) (process, bool) {
	parts := strings.SplitN(name, "-", 4)
	if len(parts) < 4 || parts[0] != mark {
		return process{}, false
	}
	pid, err := strconv.Atoi(parts[1])
	return process{pid: pid, start: parts[2]}, err == nil
}

// TempDir makes a directory for the files of this process's labs. The caller removes it. If the process is killed, a
// later Sweep does.
func TempDir() (string, error) {
	me, err := self()
	if err != nil {
		return os.MkdirTemp("", mark) // a later Sweep will not remove it, but no lab can be made either
	}
	return os.MkdirTemp("", me.prefix())
}

// Sweep removes the namespaces and files of labs whose process has ended.
func Sweep() error {
	dirs, err := filepath.Glob(filepath.Join(os.TempDir(), mark+"-*"))
	errs := []error{err, sweepGroups()}
	for _, dir := range dirs {
		if abandoned(filepath.Base(dir)) {
			errs = append(errs, os.RemoveAll(dir))
		}
	}
	return errors.Join(append(errs, remove(abandoned))...)
}

// abandoned reports whether the process that has made a name has ended.
func abandoned(name string) bool {
	made, ok := owner(name)
	if !ok {
		return false
	}
	now, err := running(made.pid)
	return errors.Is(err, fs.ErrNotExist) || err == nil && now != made
}

// RemoveOwn removes all labs of this process, which a signal is about to end.
func RemoveOwn() error {
	me, err := self()
	if err != nil {
		return err
	}
	return remove(func(name string) bool { return strings.HasPrefix(name, me.prefix()) })
}

// remove deletes namespaces, and with them their interfaces.
func remove(which func(name string) bool) error {
	entries, err := os.ReadDir(namespaces)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	errs := []error{err}
	for _, e := range entries {
		if !which(e.Name()) {
			continue
		}
		errs = append(errs, os.RemoveAll(filepath.Join(etc, e.Name())))
		if err := ip("netns", "delete", e.Name()); err != nil {
			// Another process may sweep at the same time.
			if _, gone := os.Stat(namespaces + "/" + e.Name()); !errors.Is(gone, fs.ErrNotExist) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}
