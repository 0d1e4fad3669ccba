package daemon

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// An explicit address is advertised unchanged, even if it equals the default, which is the
// hostname. An expected address of "" means that the replica chooses one.
func TestAnnouncedAddresses(t *testing.T) {
	hostname := host.Host{}.Hostname()
	for name, c := range map[string]struct {
		args                     []string
		cluster, gossip, clients string
		// warned lists the flags that must get a warning, separated by spaces.
		warned string
	}{
		"nothing is given":          {nil, "", "", hostname, ""},
		"the hostname for the port": {[]string{"-cluster-advertise-address=" + hostname}, hostname, "", hostname, ""},
		"the hostname for gossip":   {[]string{"-gossip-advertise-address=" + hostname}, "", hostname, hostname, ""},
		"the hostname for all":      {[]string{"-broadcast-address=" + hostname}, hostname, hostname, hostname, ""},
		"in capitals, with a dot": {[]string{"-broadcast-address=" + strings.ToUpper(hostname) + "."},
			strings.ToUpper(hostname) + ".", strings.ToUpper(hostname) + ".", strings.ToUpper(hostname) + ".", ""},
		"a bound address": {[]string{"-broadcast-address=b", "-cluster-address=127.0.0.9:0",
			"-gossip-address=127.0.0.8:0"}, "127.0.0.9", "127.0.0.8", "b", ""},
		"an address for a bound one": {[]string{"-cluster-advertise-address=c:1", "-cluster-address=127.0.0.9:0"},
			"c:1", "", hostname, ""},
		"one port as for clients": {[]string{"-broadcast-address=b", "-cluster-advertise-address=b",
			"-cluster-address=127.0.0.9:0"}, "b", "b", "b", ""},
		"0.0.0.0": {[]string{"-broadcast-address=0.0.0.0"}, "", "", hostname, "-broadcast-address"},
		"0.0.0.0, and others": {[]string{"-broadcast-address=0.0.0.0", "-join=a"}, "",
			"", hostname, "-broadcast-address"},
		"0.0.0.0 for the ports": {[]string{"-cluster-advertise-address=[::]:4162",
			"-gossip-advertise-address=0.0.0.0"}, "", "", hostname,
			"-cluster-advertise-address -gossip-advertise-address"},
		"0.0.0.0 for one, and a name": {[]string{"-broadcast-address=b", "-cluster-advertise-address=0.0.0.0"},
			"b", "b", "b", "-cluster-advertise-address"},
	} {
		cfg, err := config.Parse(c.args, nil, io.Discard)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		var log bytes.Buffer
		d := New(cfg, slog.New(slog.NewTextHandler(&log, nil)))
		d.tcpPort = listening(t)
		d.httpPort = listening(t)
		d.clusterAddress, d.gossipAddress = cfg.ClusterAddress, cfg.GossipAddress
		n := d.network()
		if n.ClusterAdvertise != c.cluster || n.Gossip.Advertise != c.gossip || n.Clients.Host != c.clients {
			t.Errorf("%s: %q, %q, %q; want %q, %q, %q",
				name, n.ClusterAdvertise, n.Gossip.Advertise, n.Clients.Host, c.cluster, c.gossip, c.clients)
		}
		d.warnAboutUnspecified()
		var warned []string
		for line := range strings.Lines(log.String()) {
			_, text, _ := strings.Cut(line, `msg="`)
			warned = append(warned, strings.Fields(text)[0])
		}
		if got := strings.Join(warned, " "); got != c.warned {
			t.Errorf("%s: warned of %q, want %q", name, got, c.warned)
		}
	}
}

// When a cluster port is in use, only a standalone replica with default cluster addresses falls
// back to loopback.
func TestFallBackToLoopback(t *testing.T) {
	for line, alone := range map[string]bool{
		"": true, "-tcp-address=:0 -bootstrap-expect=1 -name=x": true,
		"-join=a": false, "-bootstrap-expect=3": false, "-bootstrap-expect=0": false, "-reader": false,
		"-cluster-address=0.0.0.0:4162": false, "-gossip-address=0.0.0.0:4163": false,
	} {
		cfg, err := config.Parse(strings.Fields(line), nil, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		d := New(cfg, discard)
		inUse := errors.New("in use")
		l, err := d.fallBackToLoopback(nil, inUse)
		if alone != (err == nil) || alone != (d.whyUnreachable == inUse.Error()) || !alone && !errors.Is(err, inUse) {
			t.Errorf("%q: %v, closed %q", line, err, d.whyUnreachable)
		}
		if l == nil {
			continue
		}
		if host := l.Addr().String(); !hostaddr.IsLoopback(host) {
			t.Errorf("%q: others can connect to %s", line, host)
		}
		_ = l.Close()
	}
}

// A hostname that cannot serve as an address is never announced.
func TestUnusableHostname(t *testing.T) {
	for _, hostname := range []string{"Anna's MacBook", ""} {
		cfg, err := config.ParseFor(hostname, nil, nil, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		d := NewOn(simnet.New(1).Add(hostname, "10.0.0.7").Host(), cfg, discard)
		if got := d.broadcast(); got != "10.0.0.7" {
			t.Errorf("%q: announces %q", hostname, got)
		}
	}
}
