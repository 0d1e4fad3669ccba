package features

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// haproxySettings puts two listeners in front of one TCP port. They send versions 1 and 2 of the
// PROXY protocol, in their health checks too.
const haproxySettings = `
defaults
  mode tcp
  option log-health-checks
  timeout connect 1s
  timeout client 5s
  timeout server 5s
listen one
  bind %[1]s
  server replica %[3]s check inter 100 send-proxy
listen two
  bind %[2]s
  server replica %[3]s check inter 100 send-proxy-v2
`

// TestHAProxyHealthChecks checks that health checks with a PROXY header succeed and are not counted
// as nsqds rejected by -allow-nsqd.
func TestHAProxyHealthChecks(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	bin, err := exec.LookPath("haproxy")
	if err != nil {
		t.Skip(err)
	}
	l := harness.StartRaftlookupd(t, "-proxy-protocol-from", "127.0.0.0/8", "-allow-nsqd", "10.0.0.0/8")
	file, balancers := filepath.Join(t.TempDir(), "haproxy.cfg"),
		[]string{harness.FreeAddress(t), harness.FreeAddress(t)}
	if err := os.WriteFile(file, fmt.Appendf(nil, haproxySettings, balancers[0], balancers[1], l.TCP),
		0o600); err != nil {
		t.Fatal(err)
	}
	proxy := harness.StartProcess(t, "haproxy", bin, "-db", "-f", file)
	harness.Eventually(t, harness.Timeout, func() error {
		for _, name := range []string{"one", "two"} {
			if !strings.Contains(proxy.Stderr.String(), "Health check for server "+name+"/replica succeeded") {
				return errors.New("a balancer has not checked the replica")
			}
		}
		return nil
	})
	// Real clients behind the balancers are still subject to -allow-nsqd.
	for _, address := range balancers {
		if response := firstResponse(t, address); !strings.Contains(response, "E_UNAVAILABLE") {
			t.Errorf("an nsqd of another network gets %q", response)
		}
	}
	metrics, err := l.Client.Get("http://" + l.HTTP + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = metrics.Body.Close() }()
	text, err := io.ReadAll(metrics.Body)
	_, rejected, _ := strings.Cut(string(text),
		`raftlookupd_limit_rejections_total{limit="allow-nsqd",listener="tcp"} `)
	if rejected, _, _ = strings.Cut(rejected, "\n"); err != nil || rejected != "2" {
		t.Errorf("health checks count as rejected nsqds: %s instead of 2, %v", rejected, err)
	}
}

// firstResponse sends one PING and returns everything that the server sends before it closes the
// connection.
func firstResponse(t *testing.T, address string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_, _ = io.WriteString(c, "  V1PING\n")
	response, _ := io.ReadAll(c)
	return string(response)
}
