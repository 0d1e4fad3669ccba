package check

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	corev1 "k8s.io/api/core/v1"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

const (
	root   = "../.."
	deploy = ".."
)

// The paths of the programs that TestMain has built.
var raftlookupd, lookupctl string

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "raftlookupd-deploy-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	raftlookupd = filepath.Join(dir, "raftlookupd")
	lookupctl = filepath.Join(dir, "lookupctl")
	cmd := exec.Command("go", "build", "-buildvcs=false", "-o", dir, "./cmd/raftlookupd", "./cmd/lookupctl")
	cmd.Dir, cmd.Env = root, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build the programs: %v\n%s", err, out)
		return 1
	}
	return m.Run()
}

// replica is a raftlookupd process that is stopped when the test finishes.
type replica struct {
	*subprocess.Process
	http string // its HTTP address
}

// start runs a program with the flags from a manifest, but on free ports and with a fresh data
// path. If gossip addresses are given, the replica listens on the first and joins all of them.
func start(t *testing.T, bin string, args, env []string, gossip ...string) *replica {
	t.Helper()
	at := addresses(t, 4)
	if len(gossip) > 0 {
		args = append(slices.DeleteFunc(args, func(arg string) bool {
			return strings.HasPrefix(arg, "-join=")
		}), "-join="+strings.Join(gossip, ","))
		at[3] = gossip[0]
	}
	cmd := exec.Command(bin,
		append(args, "-tcp-address="+at[0], "-http-address="+at[1], "-cluster-address="+at[2], "-gossip-address="+at[3],
			"-broadcast-address=127.0.0.1", "-data-path="+filepath.Join(t.TempDir(), "data"))...)
	cmd.Dir, cmd.Env = t.TempDir(), append(subprocess.Environ(), env...)
	p, err := subprocess.StartLogged("raftlookupd", cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("%q\n%s", cmd.Args, p.Tail(30))
		}
	})
	return &replica{p, at[1]}
}

func addresses(t *testing.T, n int) []string {
	t.Helper()
	free, err := subprocess.FreeAddresses(n)
	if err != nil {
		t.Fatal(err)
	}
	return free
}

// awaitResponse waits until a GET of path returns 200.
func (r *replica) awaitResponse(t *testing.T, path string) {
	t.Helper()
	eventually.True(t, eventually.Soon, path, func() error {
		if r.HasExited() {
			t.Fatal("it has ended")
		}
		resp, err := http.Get("http://" + r.http + path)
		if err != nil {
			return err
		}
		resp.Body.Close()
		return unless(resp.StatusCode == http.StatusOK, "it answers %s", resp.Status)
	})
}

// stops terminates the replica as systemd and Kubernetes do, and expects exit code 0.
func (r *replica) stops(t *testing.T) {
	t.Helper()
	err := r.Cmd.Process.Signal(syscall.SIGTERM)
	code, exitErr := r.ExitCode(eventually.Soon)
	if err := errors.Join(err, exitErr); err != nil || code != 0 {
		t.Errorf("exit code %d, %v; want 0", code, err)
	}
}

func theUnit(t *testing.T) unit {
	t.Helper()
	u, err := readUnit(deploy + "/systemd/raftlookupd.service")
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// TestUnitStarts also checks that systemd gives up after invalid settings or files, but restarts
// the replica after a crash.
func TestUnitStarts(t *testing.T) {
	t.Parallel()
	u := theUnit(t)
	r := start(t, raftlookupd, u.args(), nil)
	r.awaitResponse(t, "/readyz")
	r.stops(t)
	broken := filepath.Join(t.TempDir(), "broken")
	if err := os.WriteFile(broken, []byte("["), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, wrong := range []string{"LOG_LEVEL=loud", "CONFIG=" + broken, "AUTH_FILE=" + broken,
		"NETWORKS_FILE=" + broken, "GOSSIP_KEY_FILE=" + broken} {
		code, err := start(t, raftlookupd, u.args(),
			append(u["Environment"], "RAFTLOOKUPD_"+wrong)).ExitCode(eventually.Soon)
		if want := u["RestartPreventExitStatus"][0]; err != nil || fmt.Sprint(code) != want {
			t.Errorf("%s: exit code %d, %v; want %s", wrong, code, err, want)
		}
	}
	r = start(t, raftlookupd, u.args(), u["Environment"])
	r.awaitResponse(t, "/readyz")
	err := r.Cmd.Process.Signal(syscall.SIGABRT) // This exits like a panic.
	code, exitErr := r.ExitCode(eventually.Soon)
	if err := errors.Join(err, exitErr); err != nil || code == 0 ||
		fmt.Sprint(code) == u["RestartPreventExitStatus"][0] {
		t.Errorf("a crash: exit code %d, %v, after which systemd does not restart it", code, err)
	}
}

// TestPodsFormACluster runs the pods' command lines on local addresses, and sends the requests of
// their probes.
func TestPodsFormACluster(t *testing.T) {
	t.Parallel()
	plain, err := readManifests(deploy + "/kubernetes")
	values, valuesErr := common.ReadValuesFile(root + "/examples/helm/three-zones.yaml")
	zones, zonesErr := manifestsOf(values)
	if err := errors.Join(err, valuesErr, zonesErr); err != nil {
		t.Fatal(err)
	}
	formsACluster(t, plain)
	networks := filepath.Join(t.TempDir(), "networks.toml")
	if err := os.WriteFile(networks, []byte(zones.files["networks.toml"]), 0o600); err != nil {
		t.Fatal(err)
	}
	formsACluster(t, zones, "RAFTLOOKUPD_NETWORKS_FILE="+networks)
}

// startPods starts a replica for each pod. files holds additional environment variables.
func startPods(t *testing.T, m manifests, files ...string) []*replica {
	t.Helper()
	gossip := addresses(t, int(*m.set.Spec.Replicas))
	var pods []*replica
	for i := range gossip {
		args, env := m.commandLine(i)
		env = append(env, files...)
		pods = append(pods, start(t, raftlookupd, args, env, slices.Concat(gossip[i:], gossip[:i])...))
	}
	return pods
}

func formsACluster(t *testing.T, m manifests, files ...string) {
	t.Helper()
	pods := startPods(t, m, files...)
	c := m.set.Spec.Template.Spec.Containers[0]
	for _, p := range pods {
		for _, probe := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			p.awaitResponse(t, probe.HTTPGet.Path)
		}
	}
	for _, p := range pods {
		p.stops(t)
	}
}
