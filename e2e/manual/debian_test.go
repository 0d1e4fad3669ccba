package manual

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// debian holds what machines need to run a real Debian, with systemd, apt and dpkg's default options.
type debian struct {
	root string
	// packages holds the deb files of this tree and of the last release.
	packages []string
}

// newDebian downloads Debian and builds the packages.
func newDebian(t *testing.T) *debian {
	t.Helper()
	for _, program := range []string{"mmdebstrap", "systemd-nspawn"} {
		_, err := exec.LookPath(program)
		harness.Needs(t, err)
	}
	dir := t.TempDir()
	const build = `SOURCE_DATE_EPOCH=1700000000 go run -C deploy/release ./cmd/dist -targets linux/amd64 `
	var wg sync.WaitGroup
	for _, script := range []string{
		`mmdebstrap --variant=apt --include=systemd-sysv,curl trixie "$0/root"
		rm "$0/root/etc/hostname"`,
		build + `"$0/this"
		mkdir "$0/source"
		git -c safe.directory='*' archive "$(awk -v tag="$1" '$1 == tag {print $2}' releases)" | tar -x -C "$0/source"
		cd "$0/source"
		` + build + `"$0/last"`,
	} {
		wg.Go(func() {
			cmd := exec.Command("bash", "-eo", "pipefail", "-c", script, dir, harness.LastRelease)
			cmd.Dir = repoRoot
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", script, err, out)
			}
		})
	}
	if wg.Wait(); t.Failed() {
		t.FailNow()
	}
	return &debian{root: dir + "/root", packages: slices.Concat(glob(t, dir+"/this/*.deb"), glob(t, dir+"/last/*.deb"))}
}

// current returns the file name of this tree's package.
func (d *debian) current() string { return filepath.Base(d.packages[0]) }

// bootDebian boots a new Debian on the machine, with the packages in the home directory. Nothing of
// an earlier boot remains.
func (m *machine) bootDebian() {
	m.t.Helper()
	script, err := filepath.Abs("testdata/boot-debian")
	must(m.t, err)
	name := fmt.Sprintf("manual-%d", time.Now().UnixNano())
	m.t.Cleanup(func() { removeControlGroups(m.t, name) })
	// Keep the node's network, but return to the test's mounts, which include the control groups.
	m.init, err = m.node.Start("boot", "nsenter", "--target", strconv.Itoa(os.Getpid()), "--mount",
		script, m.site.debian.root, name, m.node.Name)
	must(m.t, err)
	await(m.t, func() error {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", m.init.Pid()))
		m.pid = strings.TrimSpace(string(children))
		program, _ := os.ReadFile("/proc/" + m.pid + "/comm")
		if _, err := os.Stat(m.path("/run/systemd/private")); err != nil || string(program) != "systemd\n" {
			return fmt.Errorf("%s did not boot: %s", m.node.Name, m.init.Tail(5))
		}
		return nil
	})
	// The machine ends with its first process, which outlives a systemd-nspawn that is killed.
	pid, err := strconv.Atoi(m.pid)
	must(m.t, err)
	m.systemd, err = os.FindProcess(pid)
	must(m.t, err)
	systemd := m.systemd
	m.t.Cleanup(func() { _ = systemd.Kill() }) // The test may have powered the machine off.
	m.write("/etc/hosts", m.site.hosts)
	m.write("/etc/nsswitch.conf", nameServices)
	m.write("/var/home/.env", "")
	m.addProgram("testdata/bin/sudo", "/usr/local/bin/sudo")
	m.addProgram(harness.Programs.Nsqlookupd, "/usr/local/bin/nsqlookupd")
	for _, file := range m.site.debian.packages {
		m.write("/var/home/"+filepath.Base(file), harness.ReadFile(m.t, file))
	}
	m.eventually("systemctl is-active multi-user.target")
	must(m.t, os.MkdirAll(filepath.Join(m.node.Dir, "var/log"), 0o755))
	_, err = m.node.Start("var/log/journal", "nsenter", "--target", m.pid, "--mount", "--pid",
		"journalctl", "--follow", "--identifier=raftlookupd", "--identifier=lookupctl", "--output=cat")
	must(m.t, err)
	m.site.admin.write("/etc/ssh/"+m.node.Name+".pid", m.pid+"\n")
}

// setLink connects or disconnects the machine's network cable.
func (m *machine) setLink(state string) {
	m.t.Helper()
	p, err := m.node.Start("ip", "ip", "link", "set", "eth0", state)
	must(m.t, err)
	<-p.Exited
	if !p.Cmd.ProcessState.Success() {
		m.t.Fatal(p.Tail(5))
	}
}

// removeControlGroups removes what boot-debian has created, once the machine's processes are gone.
func removeControlGroups(t *testing.T, name string) {
	await(t, func() error {
		var groups []string
		for _, hierarchy := range []string{"", "systemd", "unified"} {
			_ = filepath.WalkDir(filepath.Join("/sys/fs/cgroup", hierarchy, name),
				func(path string, entry fs.DirEntry, err error) error {
					if err == nil && entry.IsDir() {
						groups = append(groups, path)
					}
					return nil
				})
		}
		var errs error
		for _, group := range slices.Backward(groups) {
			errs = cmp.Or(errs, os.Remove(group))
		}
		return errs
	})
}
