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
	"sync"
)

// namespaces is the directory in which ip keeps named namespaces.
const namespaces = "/run/netns"

// Check returns an error if labs cannot be created on this host. The error wraps ErrNotPermitted if
// the user lacks the privileges or the kernel does not allow it. Any other error means that a
// program is missing. The check runs once, because a process has one name for its trial namespace.
func Check() error { return checkOnce() }

var checkOnce = sync.OnceValue(check)

func check() error {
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

// ErrNotPermitted means that the user or the kernel does not allow creating network namespaces.
var ErrNotPermitted = errors.New("network namespaces cannot be created here")

// process identifies a process by PID and start time, because PIDs are reused.
type process struct {
	pid int
	// start is the start time, in clock ticks since boot.
	start string
}

const mark = "netlab"

func (p process) prefix() string { return fmt.Sprintf("%s-%d-%s-", mark, p.pid, p.start) }

func self() (process, error) { return processWithPID(os.Getpid()) }

// processWithPID reads /proc/PID/stat (proc(5)) to identify the process that currently has the
// given PID.
func processWithPID(pid int) (process, error) {
	// startTime is the position of the start time among the fields that follow the process name.
	const startTime = 20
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

// owner returns the process that created the namespace or directory with the given name. It returns
// false if the name does not belong to a lab.
func owner(name string) (process, bool) {
	parts := strings.SplitN(name, "-", 4)
	if len(parts) < 4 || parts[0] != mark {
		return process{}, false
	}
	pid, err := strconv.Atoi(parts[1])
	return process{pid: pid, start: parts[2]}, err == nil
}

// TempDir creates a directory for this process's labs. The caller should remove the directory. If
// the process is killed first, a later Sweep removes it.
func TempDir() (string, error) {
	me, err := self()
	if err != nil {
		// Without the PID in its name, Sweep will never remove this directory. That is acceptable,
		// because labs cannot run on a host without /proc.
		return os.MkdirTemp("", mark)
	}
	return os.MkdirTemp("", me.prefix())
}

// Sweep removes the namespaces, cgroups and directories that exited processes have left behind.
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

// abandoned reports whether the process that created the named resource has exited.
func abandoned(name string) bool {
	made, ok := owner(name)
	if !ok {
		return false
	}
	now, err := processWithPID(made.pid)
	return errors.Is(err, fs.ErrNotExist) || err == nil && now != made
}

// RemoveOwn removes all of this process's namespaces. The function is meant for signal handlers.
func RemoveOwn() error {
	me, err := self()
	if err != nil {
		return err
	}
	return remove(func(name string) bool { return strings.HasPrefix(name, me.prefix()) })
}

// remove deletes the selected namespaces, and with them their interfaces.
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
			// Another process may be sweeping at the same time.
			if _, gone := os.Stat(namespaces + "/" + e.Name()); !errors.Is(gone, fs.ErrNotExist) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}
