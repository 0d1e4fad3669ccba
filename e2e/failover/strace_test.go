package failover

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

var (
	errNotAttached  = errors.New("strace has not attached yet")
	errNotPermitted = errors.New("ptrace is not permitted here")
)

// needsStrace skips a test where strace is missing or not permitted. A strict run fails only when strace is missing.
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

// strace attaches to all threads of a running process, and returns when it is attached.
func strace(t *testing.T, p *harness.Process, args ...string) (*harness.Process, error) {
	t.Helper()
	args = append([]string{"-f", "-p", fmt.Sprint(p.Cmd.Process.Pid), "-o", filepath.Join(t.TempDir(), "trace")},
		args...)
	s := harness.StartProcess(t, "strace", "strace", args...)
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
	inject string // for strace
	says   string // in the last line of the replica
}

var diskFaults = []diskFault{
	{"full", "pwrite64,write,ftruncate,fallocate:error=ENOSPC", noSpace},
	{"fsync fails", "fdatasync,fsync:error=EIO", "input/output error"},
	{"hangs", "fdatasync,fsync:delay_enter=60s", "the disk hangs"},
}

// diskFiles returns the files whose system calls fail. strace matches whole names, so sockets are not affected, and
// neither are snapshots, because their names are not known before.
func diskFiles(r *harness.Replica) []string {
	var args []string
	for _, file := range []string{"", "raft.db", "replica.json", "replica.json.tmp"} {
		args = append(args, "-P", filepath.Join(r.DataPath, file))
	}
	return args
}

// args returns the arguments of strace.
func (f diskFault) args(r *harness.Replica) []string {
	return append(diskFiles(r), "-e", "inject="+f.inject)
}

// strike breaks the disk of a running replica, and returns a function that repairs it.
func (f diskFault) strike(t *testing.T, r *harness.Replica) (repair func()) {
	t.Helper()
	s, err := strace(t, r.Process, f.args(r)...)
	if err != nil {
		t.Fatal(err)
	}
	return s.Kill
}

// startOnBroken starts a replica on a broken disk. strace runs as a grandchild (-D), so that the test gets the exit
// code of the replica.
func (f diskFault) startOnBroken(t *testing.T, r *harness.Replica) *harness.Process {
	t.Helper()
	args := append([]string{"-D", "-f", "-o", filepath.Join(t.TempDir(), "trace")}, f.args(r)...)
	return harness.StartProcess(t, r.Name, "strace", append(append(args, r.Bin), r.Args...)...)
}

// lastWords returns the lines that a raftlookupd writes when it exits. Lines of its log have another prefix.
func lastWords(p *harness.Process) []string {
	lines := strings.Split(p.Stderr.String(), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return !strings.HasPrefix(line, "raftlookupd: ") })
}

// endsItself waits until the replica exits with one line that contains the data path and all these words. Then it
// repairs the disk, because a process under strace cannot exit while a write hangs.
func endsItself(t *testing.T, r *harness.Replica, p *harness.Process, repair func(), says ...string) {
	t.Helper()
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		if !p.HasExited() && len(lastWords(p)) == 0 {
			return fmt.Errorf("%s still runs", p.Name)
		}
		return nil
	})
	repair()
	code, said := p.WaitExit(t), lastWords(p)
	if code != 1 || len(said) != 1 {
		t.Fatalf("%s: exit code %d, want 1; it ends with %q, want one line\n%s", p.Name, code, said, p.Stderr.Tail())
	}
	t.Log(said[0])
	for _, part := range append(says, r.DataPath) {
		if !strings.Contains(said[0], part) {
			t.Errorf("%s ends with %q, which lacks %q", p.Name, said[0], part)
		}
	}
	if strings.Contains(said[0], "move the data path away") {
		t.Errorf("%s ends with %q, but what is there is sound", p.Name, said[0])
	}
}

// smallDisk returns a data path on a file system of 4 MB, or skips the test. The mount is in the namespace of a process
// that ends with the test, so that it never remains. Tests reach it through /proc.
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
