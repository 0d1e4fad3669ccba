package baddisks

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

var (
	errNotAttached  = errors.New("strace has not attached yet")
	errNotPermitted = errors.New("ptrace is not permitted here")
)

// needsStrace skips the test if strace is missing or ptrace is not permitted. With E2E_STRICT=1, a
// missing strace is a failure.
func needsStrace(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("strace"); err != nil {
		if os.Getenv(harness.StrictEnv) == "1" {
			t.Fatalf("strace is not installed (Debian package strace), and %s=1", harness.StrictEnv)
		}
		t.Skip("strace is not installed (Debian package strace): no disk can be made to fail")
	}
	sleeper := harness.StartProcess(t, "sleep", "sleep", "60")
	_, err := strace(t, sleeper, "-e", "trace=none")
	sleeper.Kill()
	if errors.Is(err, errNotPermitted) {
		t.Skipf("no disk can be made to fail: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// strace attaches strace to all threads of p, and returns once it is attached.
func strace(t *testing.T, p *harness.Process, args ...string) (*harness.Process, error) {
	t.Helper()
	args = append([]string{"-f", "-p", fmt.Sprint(p.Cmd.Process.Pid), "-o", filepath.Join(t.TempDir(), "trace")},
		args...)
	// Each system call of p waits for strace, so a starved strace cuts p off from its cluster. Without the
	// privilege, nice only warns.
	s := harness.StartProcess(t, "strace", "nice", append([]string{"-n", "-20", "strace"}, args...)...)
	err := harness.Poll(harness.Timeout, func() error {
		said := s.Stderr.String()
		switch {
		case strings.Contains(said, " attached"):
			return nil
		case s.HasExited():
			return nil
		}
		return errNotAttached
	})
	said := s.Stderr.String()
	switch {
	case err != nil:
		return nil, err
	case strings.Contains(said, " attached"):
		return s, nil
	case strings.Contains(said, "Operation not permitted"):
		return nil, fmt.Errorf("%w: %s", errNotPermitted, strings.TrimSpace(said))
	}
	return nil, fmt.Errorf("strace ended: %s", said)
}

// diskFault is a fault that strace injects into the system calls on a replica's files.
type diskFault struct {
	name   string
	inject string // argument of strace's -e inject=
	says   string // expected in the response of /readyz
}

var diskFaults = []diskFault{
	{"full", "pwrite64,write,ftruncate,fallocate:error=ENOSPC", noSpace},
	{"fsync fails", "fdatasync,fsync:error=EIO", "disk has failed (input/output error)"},
	{"hangs", "fdatasync,fsync:delay_enter=60s", diskHangs},
}

// diskFiles returns the strace arguments that limit a fault to r's files. strace matches exact
// paths, so sockets are unaffected, and so are snapshots, whose names are not known in advance.
func diskFiles(r *harness.Replica) []string {
	var args []string
	for _, file := range []string{"", "raft.db", "replica.json", "replica.json.tmp"} {
		args = append(args, "-P", filepath.Join(r.DataPath, file))
	}
	return args
}

// args returns the strace arguments that inject the fault into r.
func (f diskFault) args(r *harness.Replica) []string {
	return append(diskFiles(r), "-e", "inject="+f.inject)
}

// apply breaks the disk of a running replica, and returns a function that repairs it.
func (f diskFault) apply(t *testing.T, r *harness.Replica) (repair func()) {
	t.Helper()
	s, err := strace(t, r.Process, f.args(r)...)
	if err != nil {
		t.Fatal(err)
	}
	return s.Kill
}

// startOnBroken starts a replica on a broken disk. strace runs as a grandchild (-D), so that the
// returned process is the replica itself.
func (f diskFault) startOnBroken(t *testing.T, r *harness.Replica) *harness.Process {
	t.Helper()
	args := append([]string{"-D", "-f", "-o", filepath.Join(t.TempDir(), "trace")}, f.args(r)...)
	return harness.StartProcess(t, r.Name, "strace", append(append(args, r.Bin), r.Args...)...)
}

// smallDisk returns a data path on a 4 MB file system, or skips the test. The mount lives in the
// namespace of a helper process that dies with the test, so it cannot leak. The returned path
// reaches it through /proc.
func smallDisk(t *testing.T) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root may mount a small file system")
	}
	dir := t.TempDir()
	const script = `mount -t tmpfs -o size=4m tmpfs "$0" && echo mounted && exec sleep 3600`
	p := harness.StartProcess(t, "unshare", "unshare", "--mount", "sh", "-c", script, dir)
	if err := harness.Poll(harness.Timeout, func() error {
		if p.HasExited() || p.Stdout.String() != "" {
			return nil
		}
		return errors.New("not mounted yet")
	}); err != nil {
		t.Fatal(err)
	}
	inside := fmt.Sprintf("/proc/%d/root%s", p.Cmd.Process.Pid, dir)
	if _, err := os.Stat(inside); err != nil || p.HasExited() {
		t.Skipf("mounting is not permitted here: %v %s", err, p.Stderr.String())
	}
	return filepath.Join(inside, "data")
}

// fill writes a file until the file system is full.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 4096); err == nil; {
		_, err = f.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
}
