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

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// haproxySettings has two balancers in front of one port for nsqds. They send version 1 and version
// 2 of the PROXY protocol, also in their checks.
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

// TestChecksOfHAProxy needs the Debian package haproxy.
func TestChecksOfHAProxy(t *testing.T) {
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
	for _, address := range balancers { // the rule holds for what comes through them
		if answer := firstAnswer(t, address); !strings.Contains(answer, "E_UNAVAILABLE") {
			t.Errorf("an nsqd of another network gets %q", answer)
		}
	}
	metrics, err := l.Client.Get("http://" + l.HTTP + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = metrics.Body.Close() }()
	text, err := io.ReadAll(metrics.Body)
	_, refused, _ := strings.Cut(string(text), `raftlookupd_limit_rejections_total{limit="allow-nsqd",listener="tcp"} `)
	if refused, _, _ = strings.Cut(refused, "\n"); err != nil || refused != "2" {
		t.Errorf("checks count as refused nsqds: %s instead of 2, %v", refused, err)
	}
}

// firstAnswer returns what an nsqd is answered whose connection ends after one command.
func firstAnswer(t *testing.T, address string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_, _ = io.WriteString(c, "  V1PING\n")
	answer, _ := io.ReadAll(c)
	return string(answer)
}
