package features

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// startNsqdAt starts an nsqd that listens on the given addresses. args determine what it
// advertises.
func startNsqdAt(t *testing.T, l *harness.Lookupd, tcp, http string, args ...string) *harness.Nsqd {
	t.Helper()
	n := &harness.Nsqd{TCP: tcp, HTTP: http, Client: harness.NewHTTPClient()}
	t.Cleanup(n.Client.CloseIdleConnections)
	n.Process = harness.StartProcess(t, "nsqd", harness.Program("nsqd"),
		append([]string{"-tcp-address", tcp, "-http-address", http,
			"-data-path", t.TempDir(), "-lookupd-tcp-address", l.TCP}, args...)...)
	harness.Eventually(t, harness.Timeout, func() error { return n.Get("/ping", nil) })
	return n
}

// startNsqdIn starts an nsqd on its own loopback IP, which puts it in its own network.
func startNsqdIn(t *testing.T, l *harness.Lookupd, ip string) *harness.Nsqd {
	t.Helper()
	there := func() string { return strings.Replace(harness.FreeAddress(t), "127.0.0.1", ip, 1) }
	return startNsqdAt(t, l, there(), there(), "-broadcast-address", ip)
}

// withNetworks starts a replica with a networks file.
func withNetworks(t *testing.T, text string) *harness.Lookupd {
	t.Helper()
	harness.SkipForNsqlookupd(t)
	path := filepath.Join(t.TempDir(), "networks.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return harness.StartRaftlookupd(t, "-networks-file", path)
}

// TestZones runs unmodified consumers whose lookupd address has a zone in its query. They must read
// only from nsqds in their zone, and fall back to the other zone when theirs has none.
func TestZones(t *testing.T) {
	t.Parallel()
	l := withNetworks(t, "[\"127.0.1.0/24\"]\nzone = \"a\"\n[\"127.0.2.0/24\"]\nzone = \"b\"\n")
	nsqds := map[string]*harness.Nsqd{"a": startNsqdIn(t, l, "127.0.1.1"), "b": startNsqdIn(t, l, "127.0.2.1")}
	for _, n := range nsqds {
		if err := errors.Join(n.Post("/topic/create?topic=orders", ""),
			n.Post("/channel/create?topic=orders&channel=billing", "")); err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return l.HasProducers("orders", nsqds["a"].TCP, nsqds["b"].TCP)
	})

	read := map[string]*harness.Inbox{}
	for zone := range nsqds {
		read[zone] = harness.StartConsumer(t, &harness.Lookupd{HTTP: l.HTTP + "/?zone=" + zone + "&nearest=1"},
			"orders", "billing")
	}
	sent := map[string][]string{}
	publish := func(zone string, messages int) {
		for range messages {
			text := fmt.Sprint(zone, len(sent[zone]))
			sent[zone] = append(sent[zone], text)
			if err := nsqds[zone].Publish("orders", text); err != nil {
				t.Fatal(err)
			}
		}
	}
	publish("a", 50)
	publish("b", 50)
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(read["a"].Has(sent["a"]), read["b"].Has(sent["b"]))
	})

	// With zone a's only nsqd gone, its consumer must read from zone b.
	if code := nsqds["a"].Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code of nsqd %d", code)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		publish("b", 1)
		for _, text := range sent["b"] {
			if read["a"].Includes(text) == nil {
				return nil
			}
		}
		return errors.New("the consumer of zone a reads nothing from zone b")
	})
}

// TestNAT runs an nsqd that advertises an address reachable only from inside a NAT. An unmodified
// consumer and nsqadmin on the outside must still work with it.
func TestNAT(t *testing.T) {
	t.Parallel()
	const announced = "127.0.77.7"
	tcp, admin := harness.FreeAddress(t), harness.FreeAddress(t)
	l := withNetworks(t,
		fmt.Sprintf("[\"127.0.9.0/24\"]\n[\"127.0.0.0/8\".addresses]\n\"%s:4150\" = %q\n\"%s:4151\" = %q\n",
			announced, tcp, announced, admin))
	n := startNsqdAt(t, l, tcp, admin, "-broadcast-address", announced, "-broadcast-tcp-port",
		"4150", "-broadcast-http-port", "4151")
	for _, topic := range []string{"orders", "retired"} {
		if err := n.Post("/topic/create?topic="+topic, ""); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, harness.Timeout, func() error {
			return errors.Join(l.HasProducers(topic, tcp), l.HasNodes(tcp))
		})
	}

	inside := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 9, 1)}}).DialContext(ctx, network, address)
		},
	}}
	var seen harness.LookupResponse
	if err := harness.Call(inside, http.MethodGet, "http://"+l.HTTP+"/lookup?topic=orders", "", &seen); err != nil ||
		!harness.SameSet(harness.Keys(seen.Producers), []string{announced + ":4150"}) {
		t.Errorf("inside: %+v, %v", seen, err)
	}

	in := harness.StartConsumer(t, l, "orders", "billing")
	if err := n.Publish("orders", "hello"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return in.Has([]string{"hello"}) })

	a := harness.StartNsqadmin(t, l)
	if err := a.Do(http.MethodDelete, "/api/nodes/"+n.NodeName(), `{"topic":"retired"}`, nil); err == nil ||
		!strings.Contains(err.Error(), announced) {
		t.Errorf(
			"nsqadmin tombstones a node: %v; want the failure at the advertised address that docs/zones.md describes",
			err)
	}
	if err := l.HasProducers("retired"); err != nil {
		t.Errorf("after nsqadmin has tombstoned the node: %v", err)
	}
	if err := errors.Join(a.Do(http.MethodDelete, "/api/topics/orders", "", nil), n.HasNoTopic("orders")); err != nil {
		t.Errorf("nsqadmin deletes a topic: %v", err)
	}
}
