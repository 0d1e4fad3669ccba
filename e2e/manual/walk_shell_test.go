package manual

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// shellPatience limits one command of a walk. lookupctl has a shorter timeout.
const shellPatience = 3 * time.Minute

// shell is one bash for a whole walk, in its own directory, with the built programs in PATH. Its process group ends
// with the test. When the test process dies, bash ends the group itself.
type shell struct {
	dir   string
	stdin io.WriteCloser
	lines chan string // output of bash and its children, while commands run
	next  int
}

var errShell = errors.New("the shell does not come back")

func startShell(t *testing.T, path string) *shell {
	t.Helper()
	s := &shell{dir: t.TempDir(), lines: make(chan string, 1000)}
	cmd := exec.Command("bash", "--noprofile", "--norc")
	cmd.Dir = s.dir
	cmd.Env = append(subprocess.Environ(), "PATH="+path+":"+os.Getenv("PATH"), "LC_ALL=C.UTF-8", "TZ=UTC")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = in, in
	if s.stdin, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	in.Close()
	go s.read(out)
	t.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails only when all have ended
		cmd.Wait()                                      // killed
		for range s.lines {                             // until the last process of the group has closed the pipe
		}
	})
	if _, err := s.run("trap 'kill -9 0' EXIT"); err != nil {
		t.Fatal(err)
	}
	return s
}

// pathOfPrograms returns the PATH with the tested raftlookupd and all other programs.
func pathOfPrograms(t *testing.T) string {
	t.Helper()
	bin, err := filepath.Abs(harness.Programs.Raftlookupd)
	if err != nil {
		t.Fatal(err)
	}
	if filepath.Dir(bin) == harness.Programs.Dir {
		return harness.Programs.Dir
	}
	dir := t.TempDir()
	if err := os.Symlink(bin, filepath.Join(dir, "raftlookupd")); err != nil {
		t.Fatal(err)
	}
	return dir + ":" + harness.Programs.Dir
}

// withReleases adds a directory with the last release, if the document runs it. Its name contains the version.
func withReleases(t *testing.T, path, document string) string {
	t.Helper()
	name := "raftlookupd-" + strings.TrimPrefix(harness.LastRelease, "v")
	if !strings.Contains(document, name) {
		return path
	}
	dir := t.TempDir()
	if err := os.Symlink(harness.Release(t, harness.LastRelease), filepath.Join(dir, name)); err != nil {
		t.Fatal(err)
	}
	return dir + ":" + path
}

// read sends the output to lines until all processes have closed the pipe.
func (s *shell) read(out *os.File) {
	defer out.Close()
	defer close(s.lines)
	for r := bufio.NewReader(out); ; {
		line, err := r.ReadString('\n')
		if line != "" {
			s.lines <- line
		}
		if err != nil {
			return
		}
	}
}

// run returns the output of a command, stdout and stderr together. Its background processes must not print.
func (s *shell) run(command string) (string, error) {
	s.next++
	marker := fmt.Sprintf("<end of command %d>", s.next)
	if _, err := fmt.Fprintf(s.stdin, "%s\necho; echo '%s'\n", command, marker); err != nil {
		return "", err
	}
	limit := time.NewTimer(shellPatience)
	defer limit.Stop()
	var printed strings.Builder
	for {
		select {
		case line, ok := <-s.lines:
			switch {
			case !ok:
				return printed.String(), fmt.Errorf("%w: it has ended: %s", errShell, printed.String())
			case line == marker+"\n":
				return strings.TrimSuffix(printed.String(), "\n"), nil
			}
			printed.WriteString(line)
		case <-limit.C:
			return "", fmt.Errorf("%w: %q printed %q in %v", errShell, command, printed.String(), shellPatience)
		}
	}
}
