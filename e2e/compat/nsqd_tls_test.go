package compat

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// TestNsqdThatRequiresTLS runs every feature that sends requests to an nsqd against one that
// requires TLS and a client certificate.
func TestNsqdThatRequiresTLS(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	s := startSecured(t)
	ctl := func(stdin string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), harness.Programs.Lookupctl,
			append([]string{"--addr", s.HTTP, "--timeout", "5s"}, args...)...)
		cmd.Env = append(subprocess.Environ(), "LOOKUPCTL_CACERT="+s.file("ca.pem"),
			"LOOKUPCTL_CERT="+s.file("admin.pem"), "LOOKUPCTL_KEY="+s.file("admin-key.pem"))
		cmd.Stdin = strings.NewReader(stdin)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("lookupctl %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	ctl("", "channel", "create", "events", "archive")

	n := &harness.Nsqd{TCP: harness.FreeAddress(t), HTTP: harness.FreeAddress(t), Client: s.trusting(t)}
	secure := harness.FreeAddress(t)
	n.Process = harness.StartProcess(t, "nsqd", harness.Program("nsqd"), "-tcp-address", n.TCP, "-http-address",
		n.HTTP, "-https-address", secure, "-broadcast-address", "127.0.0.1",
		"-data-path", t.TempDir(), "-lookupd-tcp-address", s.TCP, "-tls-required",
		"-tls-client-auth-policy", "require-verify",
		"-tls-cert", s.file("lookup1.pem"), "-tls-key", s.file("lookup1-key.pem"), "-tls-root-ca-file",
		s.file("ca.pem"))
	admin, err := tls.LoadX509KeyPair(s.file("admin.pem"), s.file("admin-key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	n.Client.Transport.(*http.Transport).TLSClientConfig.Certificates = []tls.Certificate{admin}
	ask := func(method, path string, into any) error {
		return harness.Call(n.Client, method, "https://"+secure+path, "", into)
	}
	hasChannel := func(name string) error {
		var stats struct {
			Topics []struct {
				Channels []struct {
					Name string `json:"channel_name"`
				} `json:"channels"`
			} `json:"topics"`
		}
		if err := ask(http.MethodGet, "/stats?format=json&topic=events", &stats); err != nil {
			return err
		}
		if !strings.Contains(fmt.Sprint(stats), "{"+name+"}") {
			return fmt.Errorf("nsqd lacks channel %s: %v", name, stats)
		}
		return nil
	}

	// This nsqd does not trust the replica's CA, so it cannot fetch the channel itself.
	harness.Eventually(t, harness.Timeout, func() error {
		return ask(http.MethodPost, "/topic/create?topic=events", nil)
	})
	harness.Eventually(t, harness.Timeout, func() error { return hasChannel("archive") })
	harness.Eventually(t, harness.Timeout, func() error {
		return hasQueues(func(into any) error {
			return harness.Call(n.Client, http.MethodGet, "https://"+s.HTTP+"/queues", "", into)
		}, "archive: 0 waiting, 0 deferred, 0 consumers, no_consumer on 1")
	})
	ctl("", "enroll", n.NodeName())
	ctl("[topics]\nevents = [\"archive\", \"billing\"]\n", "apply", "-f", "-")
	if err := hasChannel("billing"); err != nil {
		t.Error(err)
	}
	if out := ctl("", "channel", "delete", "--from-nsqds", "events", "billing"); hasChannel("billing") == nil {
		t.Error(errors.New(out))
	}
	if out := ctl("", "drain", n.NodeName(), "--wait"); !strings.Contains(out, "has no messages left") {
		t.Error(errors.New(out))
	}
}
