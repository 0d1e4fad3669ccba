package features

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestNginxWithTLS checks that the example's lines for TLS reach a replica that requires it, also for
// a client that still has the plain address. Package manual tests HAProxy's passthrough.
func TestNginxWithTLS(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	if out, err := exec.Command(harness.Programs.Lookupctl, "tls", "init", "--dir", dir,
		"r1,lookup.example.com", "lookup,lookup.example.com").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	replica := harness.NewRaftlookupd(t, "-tls-required", "-tls-cert", file("r1.pem"), "-tls-key", file("r1-key.pem"))
	replica.ReadyPath = "/readyz"
	replica.Start(t)

	upstream := &harness.Replica{Lookupd: replica}
	config, _, address := balancerOf(t, "nginx", upstream, upstream)
	config = regexp.MustCompile(`(?m)^.*\n +# TLS, instead of the line above:\n(?: +# .*\n)+`).
		ReplaceAllStringFunc(config, func(lines string) string {
			_, commented, _ := strings.Cut(lines, "above:\n")
			return strings.NewReplacer("# ", "", "/etc/nginx", dir).Replace(commented)
		})
	runBalancer(t, "nginx", config)

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(harness.ReadFile(t, file("ca.pem"))))
	trusting := &tls.Config{RootCAs: roots, ServerName: "lookup.example.com"}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: trusting}}
	balanced := &harness.Lookupd{HTTP: address, Client: client}
	t.Cleanup(balanced.Client.CloseIdleConnections)
	harness.Eventually(t, harness.Timeout, func() error { return servesAll(balanced) })
}
