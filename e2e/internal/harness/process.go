package harness

import (
	"bytes"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// exitTimeout is how long a program may take to exit after a signal.
const exitTimeout = 10 * time.Second

// Output collects a running program's output. Its methods are safe for concurrent use.
type Output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

// String returns everything written so far.
func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// Tail returns the last lines for a failure message, omitting the GET requests that polling
// produces.
func (o *Output) Tail() string {
	const most = 30
	lines := strings.Split(strings.TrimSpace(o.String()), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, " GET /") })
	if len(lines) > most {
		lines = append([]string{"…"}, lines[len(lines)-most:]...)
	}
	return strings.Join(lines, "\n")
}

// Process is a program started by a test. It is killed when the test ends or the test binary dies.
type Process struct {
	*subprocess.Process
	Stdout, Stderr Output
}

// StartProcess starts bin in a temporary directory and captures its output. name identifies the
// process in failure messages.
func StartProcess(t testing.TB, name, bin string, args ...string) *Process {
	t.Helper()
	return StartProcessEnv(t, nil, name, bin, args...)
}

// StartProcessEnv is like StartProcess, with additional environment variables.
func StartProcessEnv(t testing.TB, env []string, name, bin string, args ...string) *Process {
	t.Helper()
	return StartProcessTo(t, nil, env, name, bin, args...)
}

// StartProcessTo is like StartProcessEnv, but sends standard error to the given file if that file
// is not nil.
func StartProcessTo(t testing.TB, stderr *os.File, env []string, name, bin string, args ...string) *Process {
	t.Helper()
	p := &Process{}
	cmd := exec.Command(bin, args...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(subprocess.Environ(), env...)
	cmd.Stdout = &p.Stdout
	cmd.Stderr = &p.Stderr
	if stderr != nil {
		cmd.Stderr = stderr
	}
	var err error
	if p.Process, err = subprocess.Start(name, cmd); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.cleanUp(t) })
	return p
}

// cleanUp kills the program, scans a replica's log for forbidden lines, and prints the output if
// the test has failed.
func (p *Process) cleanUp(t testing.TB) {
	p.Kill()
	if log := p.Stdout.String() + p.Stderr.String(); p.Cmd.Path == Programs.Raftlookupd {
		for _, line := range logscan.Find(log) {
			const most = 8000
			at := strings.Index(log, line)
			t.Errorf("%s wrote %s", p.Name, log[at:min(at+most, len(log))])
		}
	}
	if t.Failed() {
		t.Logf("%s %s\n%s", p.Name, strings.Join(p.Cmd.Args[1:], " "), p.Stderr.Tail())
	}
}

// Stop sends sig, waits for the program to exit, and returns its exit code.
func (p *Process) Stop(t testing.TB, sig os.Signal) int {
	t.Helper()
	if err := p.Cmd.Process.Signal(sig); err != nil {
		t.Fatalf("send %v to %s: %v", sig, p.Name, err)
	}
	return p.WaitExit(t)
}

// WaitExit waits for the program to exit and returns its exit code, or -1 if a signal killed it.
func (p *Process) WaitExit(t testing.TB) int {
	t.Helper()
	code, err := p.ExitCode(exitTimeout)
	if err != nil {
		t.Fatalf("%v\n%s", err, p.Stderr.Tail())
	}
	return code
}

// FreeAddress returns a loopback address whose port is free for both TCP and UDP.
func FreeAddress(t testing.TB) string {
	t.Helper()
	free, err := subprocess.FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	return free[0]
}

// LastLine returns the last line that the program wrote to standard error.
func (p *Process) LastLine() string {
	lines := strings.Split(strings.TrimSpace(p.Stderr.String()), "\n")
	return lines[len(lines)-1]
}
