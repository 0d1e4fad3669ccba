package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/version"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/ports"
)

// What an nsqd registers over TCP is visible over HTTP. TestReadYourWrites checks, in simulated
// time, that a client need not wait for it.
func TestRoundTrip(t *testing.T) {
	r := start(t, testConfig(t, "r1"))
	n, greeting := r.identified(4150)
	checkGreeting(t, r, greeting)
	n.ok("REGISTER topic channel")
	n.ok("REGISTER topic other")
	n.ok("REGISTER second")
	n.ok("PING")
	r.awaitApplied()
	for path, want := range map[string]string{
		"/topics":               `{"topics":["second","topic"]}`,
		"/channels?topic=topic": `{"channels":["channel","other"]}`,
		"/ping":                 "OK",
		"/livez":                "OK",
	} {
		if code, body := r.get(path); code != http.StatusOK || body != want {
			t.Errorf("%s: %d %s, want %s", path, code, body, want)
		}
	}
	if !r.lists("topic", 4150) || !r.lists("second", 4150) {
		t.Error("the producer is not listed")
	}
	n.ok("UNREGISTER second")
	r.awaitApplied()
	if r.lists("second", 4150) {
		t.Error("listed after UNREGISTER")
	}
	r.post("/topic/tombstone?topic=topic&node=nsqd:4151")
	if r.lists("topic", 4150) {
		t.Error("a tombstoned nsqd is still listed")
	}
	r.post("/channel/delete?topic=topic&channel=other")
	r.post("/topic/delete?topic=second")
	if _, body := r.get("/topics"); body != `{"topics":["topic"]}` {
		t.Errorf("topics %s", body)
	}
	if code, body := r.get("/debug"); code != http.StatusOK || !strings.Contains(body, "nsqd") {
		t.Errorf("/debug: %d %s", code, body)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	eventually.True(t, soon, "gone with its connection", func() error {
		if _, body := r.get("/nodes"); body != `{"producers":[]}` {
			return errors.New(body)
		}
		return nil
	})
}

func checkGreeting(t *testing.T, r *running, greeting string) {
	t.Helper()
	var got struct {
		BroadcastAddress string `json:"broadcast_address"`
		Hostname         string `json:"hostname"`
		TCPPort          int    `json:"tcp_port"`
		HTTPPort         int    `json:"http_port"`
		Version          string `json:"version"`
	}
	if err := json.Unmarshal([]byte(greeting), &got); err != nil {
		t.Fatalf("%v in %s", err, greeting)
	}
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	a := r.Addresses()
	if fmt.Sprintf("%s:%d", got.BroadcastAddress, got.TCPPort) != a.TCP ||
		fmt.Sprintf("%s:%d", got.BroadcastAddress, got.HTTPPort) != a.HTTP ||
		got.Hostname != hostname || got.Version != "1.3.0" {
		t.Errorf("IDENTIFY returned %s, but the daemon listens on %+v", greeting, a)
	}
}

func TestStatusAndInfo(t *testing.T) {
	cfg := testConfig(t, "r1")
	r := start(t, cfg)
	var status api.Status
	var body string
	eventually.True(t, soon, "the format of log entries is in force, after which nothing changes", func() error {
		_, body = r.get("/cluster/status")
		if err := json.Unmarshal([]byte(body), &status); err != nil || status.Registry.EntryFormat == 0 {
			return fmt.Errorf("status %s: %w", body, err)
		}
		return nil
	})
	if status.Name != "r1" || status.Role != "leader" || !status.Ready || status.Version != version.Binary ||
		status.Addresses != r.Addresses() || len(status.Members) != 1 || status.Members[0].Addresses != r.Addresses() {
		t.Errorf("status %s", body)
	}
	want := fmt.Sprintf(`{"version":"1.3.0","raftlookupd_version":%q,"name":"r1","id":%q,"pid":%d}`,
		version.Binary, status.ID, os.Getpid())
	if _, body := r.get("/info"); body != want {
		t.Errorf("info %s, want %s", body, want)
	}
	if _, body := r.get("/cluster/fingerprint"); !strings.Contains(body, status.Registry.Fingerprint) {
		t.Errorf("fingerprint %s, status %s", body, status.Registry.Fingerprint)
	}
}

// Two daemons in one process share nothing.
func TestTwoDaemons(t *testing.T) {
	a, b := start(t, testConfig(t, "a")), start(t, testConfig(t, "b"))
	if a.Addresses() == b.Addresses() {
		t.Fatalf("both daemons listen on %+v", a.Addresses())
	}
	one, _ := a.identified(4150)
	two, _ := b.identified(5150)
	one.ok("REGISTER topic")
	two.ok("REGISTER topic")
	a.awaitApplied()
	b.awaitApplied()
	if !a.lists("topic", 4150) || a.lists("topic", 5150) || !b.lists("topic", 5150) || b.lists("topic", 4150) {
		t.Error("the two daemons share a registry")
	}
	a.stopped()
	two.ok("REGISTER more")
	b.awaitApplied()
	if !b.lists("more", 5150) {
		t.Error("stopping the first daemon broke the second")
	}
}

// After a clean restart, registrations are listed before their nsqds have reconnected.
func TestRestartKeepsRegistrations(t *testing.T) {
	cfg := testConfig(t, "r1")
	r := start(t, cfg)
	n, _ := r.identified(4150)
	n.ok("REGISTER topic channel")
	r.stopped()
	again := start(t, cfg)
	if !again.lists("topic", 4150) {
		t.Error("the registration is gone")
	}
	n, _ = again.identified(4150)
	n.ok("REGISTER other")
	n.ok("PING")
	again.awaitApplied()
	if again.lists("topic", 4150) || !again.lists("other", 4150) {
		t.Error("the nsqd's new session did not replace its old one")
	}
}

func TestPortInUse(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	cfg := testConfig(t, "r1")
	for flag, set := range map[string]func(*config.Config, string){
		"-tcp-address":     func(c *config.Config, a string) { c.TCPAddress = a },
		"-http-address":    func(c *config.Config, a string) { c.HTTPAddress = a },
		"-cluster-address": func(c *config.Config, a string) { c.ClusterAddress = a },
		"-gossip-address":  func(c *config.Config, a string) { c.GossipAddress = a },
	} {
		busy := cfg
		set(&busy, taken.Addr().String())
		err := run(t, busy)
		if err == nil || !strings.Contains(err.Error(), flag+" "+taken.Addr().String()) ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: error %v", flag, err)
		}
	}
	start(t, cfg) // The failed starts have released everything.
}

// A daemon that cannot start closes the ports that it has opened.
func TestFailedStartReleasesThePorts(t *testing.T) {
	cfg := testConfig(t, "r1")
	first := start(t, cfg)
	noData := testConfig(t, "r2")
	noData.DataPath = cfg.DataPath
	noPort := testConfig(t, "r3")
	noPort.ClusterAddress = first.Addresses().Cluster
	for name, failing := range map[string]config.Config{"data path": noData, "port": noPort} {
		t.Run(name, func(t *testing.T) {
			addresses := []string{ports.Free(), ports.Free()}
			failing.TCPAddress = addresses[0]
			failing.HTTPAddress = addresses[1]
			if err := run(t, failing); err == nil {
				t.Fatal("it started")
			}
			for _, a := range addresses {
				l, err := net.Listen("tcp", a)
				if err != nil {
					t.Fatal(err)
				}
				_ = l.Close()
			}
		})
	}
}
