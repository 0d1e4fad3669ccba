package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// TestNsqdThatRequiresTLS runs everything that sends requests to nsqds with one that takes them
// over TLS only, and from clients with a certificate.
func TestNsqdThatRequiresTLS(t *testing.T) {
	t.Parallel()
	oursOnly(t)
	s := startSecured(t, "-create-missing-channels")
	ctl := func(stdin string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), programs.lookupctl,
			append([]string{"--addr", s.http, "--timeout", "5s"}, args...)...)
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

	n := &nsqd{tcp: freeAddress(t), http: freeAddress(t), client: s.trusting(t)}
	secure := freeAddress(t)
	n.process = startProcess(t, "nsqd", program("nsqd"), "-tcp-address", n.tcp, "-http-address",
		n.http, "-https-address", secure, "-broadcast-address", "127.0.0.1",
		"-data-path", t.TempDir(), "-lookupd-tcp-address", s.tcp, "-tls-required",
		"-tls-client-auth-policy", "require-verify",
		"-tls-cert", s.file("lookup1.pem"), "-tls-key", s.file("lookup1-key.pem"), "-tls-root-ca-file",
		s.file("ca.pem"))
	admin, err := tls.LoadX509KeyPair(s.file("admin.pem"), s.file("admin-key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	n.client.Transport.(*http.Transport).TLSClientConfig.Certificates = []tls.Certificate{admin}
	ask := func(method, path string, into any) error {
		return call(n.client, method, "https://"+secure+path, "", into)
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

	// It does not trust the replica, and so does not get the channel by itself.
	eventually(t, patience, func() error { return ask(http.MethodPost, "/topic/create?topic=events", nil) })
	eventually(t, patience, func() error { return hasChannel("archive") })
	ctl("", "enroll", n.node())
	ctl("[topics]\nevents = [\"archive\", \"billing\"]\n", "apply", "-f", "-")
	if err := hasChannel("billing"); err != nil {
		t.Error(err)
	}
	if out := ctl("", "drain", n.node(), "--wait"); !strings.Contains(out, "has no messages left") {
		t.Error(errors.New(out))
	}
}
