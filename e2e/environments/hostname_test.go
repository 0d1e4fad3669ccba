package environments

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// TestHostnameIsLoopback runs the recommended setup on three machines that resolve their own name to
// 127.0.1.1, as Debian does. They must form one cluster, reach each other and remain members.
func TestHostnameIsLoopback(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	if err := netlab.Check(); err != nil {
		if os.Getenv("E2E_STRICT") == "1" {
			t.Fatalf("%v, and E2E_STRICT=1", err)
		}
		t.Skip(err)
	}
	lab, err := netlab.New("hostname", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lab.Close() })
	client := lab.Client(harness.Timeout)
	t.Cleanup(client.CloseIdleConnections)
	var nodes []*netlab.Node
	for _, name := range []string{"lookup1", "lookup2", "lookup3"} {
		n, err := lab.Add(name)
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		hosts := "127.0.0.1 localhost\n127.0.1.1 " + n.Name + "\n"
		for _, other := range nodes {
			if other != n {
				hosts += other.IP + " " + other.Name + "\n"
			}
		}
		if err := n.SetHosts(hosts); err != nil {
			t.Fatal(err)
		}
		p, err := n.Start("raftlookupd", harness.Programs.Raftlookupd, "-data-path", "data", "-join",
			"lookup1,lookup2,lookup3", "-bootstrap-expect", "3")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("%s:\n%s", n.Name, p.Tail(40))
			}
		})
	}
	check := func() error {
		for _, n := range nodes {
			if err := seesAll(client, n, nodes); err != nil {
				return err
			}
		}
		return nil
	}
	harness.Eventually(t, harness.ClusterTimeout, check)
	// Gossip would declare an unreachable member dead after about 5 s.
	harness.Throughout(t, 15*time.Second, check)
}

// seesAll checks that n's replica is ready and lists all replicas as healthy, at their machines'
// addresses.
func seesAll(client *http.Client, n *netlab.Node, all []*netlab.Node) error {
	resp, err := client.Get("http://" + n.IP + ":4161/cluster/status")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var s struct {
		Ready   bool
		Members []struct {
			Name, Health string
			Addresses    struct{ HTTP, Cluster, Gossip string }
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&s); err != nil {
		return err
	}
	if !s.Ready || len(s.Members) != len(all) {
		return fmt.Errorf("%s: ready %v, members %+v", n.Name, s.Ready, s.Members)
	}
	for i, m := range s.Members {
		want := all[i]
		if m.Name != want.Name || m.Health != "healthy" || m.Addresses.HTTP != want.Name+":4161" ||
			!strings.HasPrefix(m.Addresses.Cluster, want.IP+":") ||
			!strings.HasPrefix(m.Addresses.Gossip, want.IP+":") {
			return fmt.Errorf("%s has member %+v, want %s at %s", n.Name, m, want.Name, want.IP)
		}
	}
	return nil
}
