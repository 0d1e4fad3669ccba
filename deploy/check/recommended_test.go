package check

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/config"
)

func overlays(program config.Config) bool { return program.Reads.WithoutQuorum == "overlay" }

// TestEveryDeploymentIsTheRecommendedOne checks that everything we ship gives its nsqds the addresses
// of all replicas, and says so with -without-quorum=overlay. The local cluster of `make cluster` leaves
// that flag out, because it shows the README's claims, which are about the default settings.
func TestEveryDeploymentIsTheRecommendedOne(t *testing.T) {
	runsOverlay := func(name string, args, env []string) {
		t.Helper()
		if program, err := parsed(args, env); err != nil || !overlays(program) {
			t.Errorf("%s runs with -without-quorum=%s: %v", name, program.Reads.WithoutQuorum, err)
		}
	}

	settings, err := readSettings(deploy + "/systemd/raftlookupd.default")
	if err != nil {
		t.Fatal(err)
	}
	runsOverlay("raftlookupd.default", theUnit(t).args(), settings)

	for _, dir := range []string{"kubernetes", "secure"} {
		m, err := readManifests(deploy + "/" + dir)
		if err != nil {
			t.Fatal(err)
		}
		args, env := m.commandLine(0)
		runsOverlay(dir, args, env)
	}

	for _, files := range [][]string{nil, {deploy + "/secure/docker-compose.yml"}} {
		services := compose(t, files...).Services
		for _, name := range []string{"r1", "r2", "r3"} {
			runsOverlay("compose service "+name, services[name].Command, nil)
			if !slices.Contains(services["nsqd"].Command, "-lookupd-tcp-address="+name+":4160") {
				t.Errorf("the compose service nsqd does not list %s", name)
			}
		}
	}

	plain, plainErr := os.ReadFile(deploy + "/cluster.sh")
	secure, secureErr := os.ReadFile(deploy + "/secure/cluster.sh")
	if err := errors.Join(plainErr, secureErr); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(plain), "-without-quorum") {
		t.Error("cluster.sh sets -without-quorum, want the default")
	}
	if !strings.Contains(string(plain), "Point nsqd at 127.0.0.1:4160, 127.0.0.1:4170 and 127.0.0.1:4180") {
		t.Error("cluster.sh does not suggest all three replicas for nsqd")
	}
	if !strings.Contains(string(secure), "-tls-exempt-nsqd=auto") {
		t.Error("secure/cluster.sh suggests an nsqd without the CA, but does not set -tls-exempt-nsqd")
	}
	if n := strings.Count(string(secure), "-lookupd-tcp-address="); n != 3 {
		t.Errorf("secure/cluster.sh suggests an nsqd with %d replicas, want 3", n)
	}
}

func TestChartRecipes(t *testing.T) {
	const ownName = "raftlookupd-1.raftlookupd-peers.nsq.svc"
	for _, c := range []struct {
		path     string
		value    any
		overlay  bool
		announce string
	}{
		{"nsqlookupd.nsqdsConnectTo", "replicas", true, ownName},
		{"nsqlookupd.nsqdsConnectTo", "service", false, "raftlookupd.nsq.svc"},
		// `helm upgrade --reuse-values` from a chart that lacks the value.
		{"nsqlookupd.nsqdsConnectTo", nil, true, ownName},
		{"nsqlookupd.extraArgs", []any{"-without-quorum=serve"}, false, ownName},
		{"nsqlookupd.extraArgs", []any{"-without-quorum=overlay"}, true, ownName},
	} {
		m, err := manifestsOf(set(c.path, c.value))
		if err != nil {
			t.Fatalf("%s=%v: %v", c.path, c.value, err)
		}
		program, err := parsed(m.commandLine(1))
		if err != nil || overlays(program) != c.overlay || program.BroadcastAddress != c.announce {
			t.Errorf("%s=%v: -without-quorum=%s -broadcast-address=%s: %v",
				c.path, c.value, program.Reads.WithoutQuorum, program.BroadcastAddress, err)
		}
	}
}
