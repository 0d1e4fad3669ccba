package features

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

const (
	containersWithin = 5 * time.Minute
	composeProject   = "raftlookupd-e2e"
)

// containers is the cluster from docker-compose.yml, run under a separate project name.
type containers struct {
	*harness.Deployment
	ctx     context.Context
	compose []string // docker compose or docker-compose, with its flags
}

// TestContainers runs the repository's docker-compose.yml. It must not run beside other tests, which would
// starve the containers; see DESIGN.md.
func TestContainers(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	if testing.Short() {
		t.Skip("builds images")
	}
	w := startContainers(t)
	var clients []*harness.FakeNsqd
	for i, first := range w.TCPAddresses() {
		clients = append(clients,
			harness.StartFakeNsqd(t, fmt.Sprintf("nsqd-%d", i), append([]string{first}, w.TCPAddresses()...),
				"contained c", fmt.Sprintf("own-%d", i)))
	}
	w.Nsqds = clients
	w.WaitRecovered(t)

	leader := w.WaitForLeader(t)
	stop := w.WatchLookups(t, "contained", "nsqd-0:4150", "nsqd-1:4150", "nsqd-2:4150")
	w.must(t, "docker", "kill", w.id(t, leader))
	leader.Unreachable = true
	w.WaitRecovered(t)
	w.must(t, "docker", "start", w.id(t, leader))
	leader.Unreachable = false
	w.WaitRecovered(t)
	stop()

	// Docker's proxy closes client connections just before it disconnects the network. The replica
	// sees those nsqds leave, so a gap in lookups is correct here and is not checked.
	follower := w.Follower(t)
	network := composeProject + "_nsq"
	w.must(t, "docker", "network", "disconnect", network, w.id(t, follower))
	follower.Unreachable = true
	w.WaitRecovered(t)
	w.must(t, "docker", "network", "connect", "--alias", follower.Name, network, w.id(t, follower))
	follower.Unreachable = false
	w.WaitRecovered(t)
	w.secure(t)
}

// secure applies deploy/secure to the running replicas. They must keep their data, and changes must
// then require a client certificate.
func (w *containers) secure(t *testing.T) {
	t.Helper()
	w.compose = append(w.compose, "-f", "../../deploy/secure/docker-compose.yml")
	w.must(t, append(w.compose, "up", "-d")...)
	dir := filepath.Join(t.TempDir(), "certs")
	w.must(t, "docker", "cp", strings.TrimSpace(w.must(t, append(w.compose, "ps", "-qa", "certificates")...))+":/data",
		dir)
	lookupctl := []string{harness.Programs.Lookupctl, "--addr", strings.TrimPrefix(w.Replicas[0].HTTP, "http://"),
		"--cacert", filepath.Join(dir, "ca.pem")}
	harness.Eventually(t, harness.Timeout, func() error {
		topics, err := w.run(append(lookupctl, "topics")...)
		if err == nil && !strings.Contains(topics, "contained") {
			err = fmt.Errorf("the topics are %q", topics)
		}
		return err
	})
	change := append(lookupctl, "topic", "create", "secured")
	// Retry, because there may be no leader yet. Until there is one, any change fails with NO_LEADER.
	harness.Eventually(t, harness.Timeout, func() error {
		_, err := w.run(append(change, "--cert", filepath.Join(dir, "admin.pem"), "--key",
			filepath.Join(dir, "admin-key.pem"))...)
		return err
	})
	if _, err := w.run(change...); err == nil || !strings.Contains(err.Error(), "UNAUTHORIZED") {
		t.Errorf("a change without a certificate: %v", err)
	}
}

// startContainers builds the image and starts the cluster. It skips the test if Docker is
// unavailable.
func startContainers(t *testing.T) *containers {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), containersWithin)
	t.Cleanup(cancel)
	w := &containers{Deployment: &harness.Deployment{Cluster: &harness.Cluster{}}, ctx: ctx}
	skipUnless := func(what string, err error) {
		if err != nil {
			t.Skipf("%s: %v", what, err)
		}
	}
	_, err := w.run("docker", "info")
	skipUnless("no Docker", err)
	// Choose the command in the same way as the Makefile.
	w.compose = []string{"docker", "compose"}
	if _, err := w.run("docker", "compose", "version"); err != nil {
		w.compose = []string{"docker-compose"}
		_, err := w.run("docker-compose", "version")
		skipUnless("no docker-compose", err)
	}
	w.compose = append(w.compose, "-p", composeProject, "-f", "../../docker-compose.yml")
	// Remove anything that a killed run has left behind.
	w.must(t, append(w.compose, "down", "-v")...)
	for i := range 3 {
		r := &harness.Replica{
			Lookupd: &harness.Lookupd{
				Name:      fmt.Sprintf("r%d", i+1),
				Client:    harness.NewHTTPClient(),
				ReadyPath: "/readyz",
			},
		}
		t.Cleanup(r.Client.CloseIdleConnections)
		r.Lookupd.TCP = fmt.Sprintf("127.0.0.1:41%d0", 6+i)
		r.HTTP = fmt.Sprintf("127.0.0.1:41%d1", 6+i)
		for _, address := range []string{r.Lookupd.TCP, r.HTTP} {
			if !subprocess.IsFree(address) {
				t.Skipf("%s, which docker-compose.yml uses, is taken", address)
			}
		}
		w.Replicas = append(w.Replicas, r)
	}
	_, err = w.run("make", "-C", "../..", "build", "image")
	skipUnless("the image cannot be built", err)
	t.Cleanup(func() { w.down(t) })
	w.must(t, append(w.compose, "up", "-d")...)
	w.WaitForLeader(t)
	return w
}

// down removes the containers and volumes. If the test has failed, it prints their logs first.
func (w *containers) down(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	w.ctx = ctx
	out, err := w.run(append(w.compose, "logs", "--no-color")...)
	for _, line := range logscan.Find(out) {
		t.Errorf("a container wrote %s", line)
	}
	if t.Failed() {
		var said harness.Output
		fmt.Fprint(&said, out)
		t.Log(said.Tail(), err)
	}
	w.must(t, append(w.compose, "down", "-v", "-t", "5")...)
}

// id returns the id of a replica's container.
func (w *containers) id(t *testing.T, r *harness.Replica) string {
	t.Helper()
	return strings.TrimSpace(w.must(t, append(w.compose, "ps", "-a", "-q", r.Name)...))
}

func (w *containers) must(t *testing.T, command ...string) string {
	t.Helper()
	out, err := w.run(command...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (w *containers) run(command ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(w.ctx, command[0], command[1:]...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, strings.TrimSpace(stderr.String()))
	}
	return string(out), err
}
