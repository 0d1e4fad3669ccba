package manual

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

const (
	// commandTimeout bounds one script, which may restart every replica on a busy machine.
	commandTimeout = 3 * time.Minute
	// settleTimeout bounds the wait for a condition.
	settleTimeout = time.Minute

	nameServices = "passwd: files\ngroup: files\nhosts: files\n"

	searchPath = "PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin"

	// prologue makes a script fail as soon as one of its commands does, including the loops in the
	// manual that stop with "|| break". It also carries exported variables from one script to the next.
	prologue = `set -eo pipefail
break() { exit 1; }
cd /var/home
source .env
trap 'export -p >.env' EXIT
`
)

// machine is a simulated host. Its /etc, /var, /usr/local/bin and /usr/share/doc are directories below
// node.Dir, so the manual's commands cannot change the real ones.
type machine struct {
	t    *testing.T
	site *site
	node *netlab.Node
	init *netlab.Process
	// pid is the process whose namespaces a script enters.
	pid string
	// cloudHostname is the hostname of a machine that the others know only as node.Name, or else empty.
	cloudHostname string
	// isDebian is set if the machine runs a real Debian instead, which has a root directory of its own.
	isDebian bool
	systemd  *os.Process
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// path returns where a file of the machine's /etc or /var is stored.
func (m *machine) path(name string) string {
	if m.isDebian {
		return filepath.Join("/proc", m.pid, "root", name)
	}
	return filepath.Join(m.node.Dir, name)
}

func (m *machine) write(name, content string) {
	m.t.Helper()
	must(m.t, os.MkdirAll(filepath.Dir(m.path(name)), 0o755))
	must(m.t, os.WriteFile(m.path(name), []byte(content), 0o644))
}

func (m *machine) read(name string) string {
	m.t.Helper()
	return harness.ReadFile(m.t, m.path(name))
}

// addSettings adds lines to the service's settings as an operator would, who skips those that are
// already there.
func (m *machine) addSettings(lines string) {
	m.t.Helper()
	const file = "/etc/default/raftlookupd"
	content := m.read(file)
	for line := range strings.Lines(lines) {
		if !strings.Contains("\n"+content, "\n"+line) {
			content += line
		}
	}
	m.write(file, content)
}

// addProgram puts an executable on the machine, as a hard link if the file systems allow it.
func (m *machine) addProgram(source, name string) {
	m.t.Helper()
	must(m.t, os.MkdirAll(filepath.Dir(m.path(name)), 0o755))
	if err := os.Link(source, m.path(name)); err != nil && !errors.Is(err, fs.ErrExist) {
		m.write(name, harness.ReadFile(m.t, source))
		must(m.t, os.Chmod(m.path(name), 0o755))
	}
}

// provision creates the machine's files, including everything that the package installs except the
// raftlookupd binary, which the apt stand-in selects.
func (m *machine) provision() {
	m.t.Helper()
	m.write("/etc/hosts", m.site.hosts)
	m.write("/etc/nsswitch.conf", nameServices)
	m.write("/etc/passwd", "root:x:0:0::/var/home:/bin/bash\nraftlookupd:x:900:900::/:/bin/false\n"+
		"nsqd:x:901:901::/:/bin/false\n")
	m.write("/etc/group", "root:x:0:\nraftlookupd:x:900:\nnsqd:x:901:\n")
	m.write("/var/home/.env", "")
	for _, dir := range []string{"/var/lib", "/var/log", "/var/run"} {
		must(m.t, os.MkdirAll(m.path(dir), 0o755))
	}

	deploy := func(name string) string { return harness.ReadFile(m.t, repoRoot+"/deploy/"+name) }
	m.write("/etc/default/raftlookupd", deploy("systemd/raftlookupd.default"))
	m.write("/doc/raftlookupd/secure/systemd.conf", deploy("secure/systemd.conf"))
	for _, unit := range []string{
		"raftlookupd.service",
		"raftlookupd-backup.service",
		"raftlookupd-backup.timer",
		"raftlookupd-enroll.service",
		"raftlookupd-enroll.timer",
	} {
		m.write("/etc/systemd/system/"+unit, deploy("systemd/"+unit))
	}

	for _, script := range glob(m.t, "testdata/bin/*") {
		name := "/bin/" + filepath.Base(script)
		m.write(name, harness.ReadFile(m.t, script))
		must(m.t, os.Chmod(m.path(name), 0o755))
	}
	m.addProgram(harness.Programs.Raftlookupd, "/var/cache/current/raftlookupd")
	m.addProgram(harness.Programs.Lookupctl, "/bin/lookupctl")
	m.addProgram(harness.Programs.Nsqd, "/bin/nsqd")
	m.addProgram(harness.Programs.Nsqlookupd, "/bin/nsqlookupd")
}

// hostname returns the name with which the machine boots, and which its replica has by default.
func (m *machine) hostname() string { return cmp.Or(m.cloudHostname, m.node.Name) }

// isWorkstation reports whether the machine shares the test's PID namespace. The workstation has to,
// because ssh can only enter a PID namespace from one of its ancestors.
func (m *machine) isWorkstation() bool { return m.node.Name == workstation }

// powerOn boots the machine without starting any service.
func (m *machine) powerOn() {
	m.t.Helper()
	if m.isDebian {
		m.bootDebian()
		return
	}
	booted := m.path("/var/run/booted")
	must(m.t, os.RemoveAll(booted))
	args := []string{"--mount", "--uts", "--propagation", "private"}
	if !m.isWorkstation() {
		args = append(args, "--pid", "--fork", "--kill-child", "--mount-proc")
	}
	var err error
	m.init, err = m.node.Start("boot", "unshare", append(args, m.path("/bin/boot"), m.node.Dir, m.hostname())...)
	must(m.t, err)
	await(m.t, func() error {
		if _, err := os.Stat(booted); err != nil {
			return fmt.Errorf("%s did not boot: %s", m.node.Name, m.init.Tail(5))
		}
		return nil
	})
	m.pid = strconv.Itoa(m.init.Pid())
	m.site.admin.write("/etc/ssh/"+m.node.Name+".pid", m.pid+"\n")
}

// powerOff kills every process on the machine.
func (m *machine) powerOff() {
	m.t.Helper()
	must(m.t, os.Remove(m.site.admin.path("/etc/ssh/"+m.node.Name+".pid")))
	if m.isDebian {
		must(m.t, m.systemd.Kill())
		<-m.init.Exited
	}
	m.init.Kill()
}

// try runs a script on the machine, and returns its stdout.
func (m *machine) try(script string) (string, error) {
	args := []string{"--target", m.pid, "--mount", "--net", "--uts"}
	if !m.isWorkstation() {
		args = append(args, "--pid=/proc/"+m.pid+"/ns/pid_for_children")
	}
	ctx, cancel := context.WithTimeout(m.t.Context(), commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", append(args, "bash", "-c", prologue+script)...)
	cmd.Env = []string{searchPath}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("on %s: %w\n%s\nstdout:\n%s\nstderr:\n%s",
			m.node.Name, err, script, &stdout, &stderr)
	}
	return stdout.String(), nil
}

// run runs a script that must succeed, and returns its stdout.
func (m *machine) run(script string) string {
	m.t.Helper()
	began := time.Now()
	out, err := m.try(script)
	must(m.t, err)
	m.t.Logf("%.1fs on %s: %.70q", time.Since(began).Seconds(), m.node.Name, script)
	return out
}

// fails runs a script that must exit with the given code.
func (m *machine) fails(code int, script string) {
	m.t.Helper()
	m.run(fmt.Sprintf("code=0; {\n%s\n} || code=$?; echo exit code $code; test $code = %d", script, code))
}

// eventually repeats a script until it succeeds.
func (m *machine) eventually(script string) {
	m.t.Helper()
	await(m.t, func() error {
		_, err := m.try(script)
		return err
	})
}

// prints repeats a script until its output, with white space collapsed, equals want.
func (m *machine) prints(script, want string) {
	m.t.Helper()
	await(m.t, func() error {
		out, err := m.try(script)
		if got := strings.Join(strings.Fields(out), " "); err == nil && got != want {
			return fmt.Errorf("%s\nprinted %q, want %q", script, got, want)
		}
		return err
	})
}

// startService installs a command as a service, and starts or restarts it.
func (m *machine) startService(name, command string) {
	m.t.Helper()
	m.write("/etc/systemd/system/"+name+".service",
		"[Service]\nStateDirectory="+name+"\nExecStart="+command+"\n")
	m.run("systemctl restart " + name)
}

var successfulRequest = regexp.MustCompile(` INFO: 200 [A-Z]+ /`)

// checkLogs fails the test if a service logged a panic or a secret. After any failure, it prints the
// end of each log, without the successful requests.
func (m *machine) checkLogs() {
	logs, _ := filepath.Glob(m.node.Dir + "/var/log/*.log") // The pattern is well-formed.
	for _, path := range logs {
		text := harness.ReadFile(m.t, path)
		for _, line := range logscan.Find(text) {
			m.t.Errorf("%s logged %q", m.node.Name, line)
		}
		if m.t.Failed() {
			lines := slices.DeleteFunc(strings.SplitAfter(text, "\n"), successfulRequest.MatchString)
			m.t.Logf("%s on %s:\n%s", filepath.Base(path), m.node.Name, strings.Join(lines[max(0, len(lines)-10):], ""))
		}
	}
}

// await polls check until it returns nil, and fails the test if that takes longer than settleTimeout.
func await(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.Now().Add(settleTimeout)
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		<-time.After(pause)
	}
}
