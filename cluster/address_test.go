package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/simnet"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// Configured addresses are kept. A replica that joins only loopback addresses advertises a loopback address.
func TestFindAddress(t *testing.T) {
	for name, c := range map[string]struct {
		n               Network
		seeds           []string
		cluster, gossip string
	}{
		"both are given": {Network{
			ClusterAdvertise: "a",
			Gossip:           gossip.Config{Advertise: "127.0.0.9:1"},
		}, nil, "a", "127.0.0.9:1"},
		"a given name": {Network{
			ClusterAdvertise: "a",
			Gossip:           gossip.Config{Advertise: "localhost", Given: true},
		}, nil, "a", "localhost"},
		"one host":     {Network{}, []string{"127.0.0.1:4173", "localhost:4183"}, "127.0.0.1", "127.0.0.1"},
		"one is given": {Network{ClusterAdvertise: "a"}, []string{"127.0.0.1:4173"}, "a", "127.0.0.1"},
		"a name of this machine only": {Network{
			ClusterAdvertise: "localhost",
			Gossip:           gossip.Config{Advertise: "localhost"},
		},
			[]string{"127.0.0.1:4173"}, "localhost", "127.0.0.1"},
	} {
		c.n.Gossip.Bind = "0.0.0.0:4163"
		c.n.findAddress(host.Host{}, c.seeds, func(ctx context.Context, name string) []netip.Addr {
			return hostaddr.LookUp(ctx, host.Host{}, name)
		})
		if c.n.ClusterAdvertise != c.cluster || c.n.Gossip.Advertise != c.gossip {
			t.Errorf("%s: cluster %q, gossip %q; want %q, %q",
				name, c.n.ClusterAdvertise, c.n.Gossip.Advertise, c.cluster, c.gossip)
		}
	}
}

// A replica that others cannot reach reports a finding and refuses to join a cluster. If it already
// has peers, it refuses to start.
func TestReplicaWithoutClusterPortsServesAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Without.Ports = "listen tcp 0.0.0.0:4162: in use"
		r := openReady(t, cfg)
		if found := r.Status(t.Context()).Findings; !slices.ContainsFunc(found, func(f api.Finding) bool {
			return f.Kind == findings.ClosedPorts
		}) {
			t.Errorf("findings %v", found)
		}
		if _, err := r.Join(t.Context(), "127.0.0.1:1"); err == nil ||
			!strings.Contains(err.Error(), cfg.Without.Ports) {
			t.Errorf("joined: %v", err)
		}
		cfg = testConfig(t)
		cfg.Without.Ports, cfg.Gossip.Join = "in use", []string{"127.0.0.1:1"}
		if r, err := openListening(t, cfg); err == nil ||
			!strings.Contains(err.Error(), "this replica has peers (127.0.0.1:1)") {
			t.Errorf("opened: %v", err)
			if err == nil {
				_ = r.Close()
			}
		}
	})
}

// blockGossip drops all gossip from now on, including that of replicas that start later.
func (c *testCluster) blockGossip() {
	worldOf(c.t).SetNormal(simnet.Link{BlockedPorts: []uint16{gossipPortNumber}})
}

// The replicas restart at new addresses one after another. They find each other because each announces its start to the
// others, which store its address.
func TestAllReplicasMoveWithoutGossip(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		for i, r := range c.replicas {
			for j, o := range c.replicas {
				if i != j {
					c.awaitKnownStart(o, r)
				}
			}
		}
		c.blockGossip()
		for round := range 2 {
			for i := range c.replicas {
				c.stop(i)
				c.start(i)
				c.ready()
				change(t, c.replicas[i], fsm.CreateTopic("moved-"+string(rune('a'+3*round+i))))
			}
		}
		c.checkSameState()
		for _, m := range c.leader().Status(t.Context()).Members {
			if m.Name == "" || m.Version == "" || m.Addresses.Cluster == "" || m.Addresses.Gossip == "" {
				t.Errorf("gossip does not see it, and status does not tell: %+v", m)
			}
		}
	})
}

// One replica is cut off while another restarts at a new address, and then the third stops. The first two commit
// changes, although gossip has told neither about the other.
func TestQuorumFormsWithoutGossip(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		c.awaitKnownStart(c.replicas[0], c.replicas[2])
		c.awaitKnownStart(c.replicas[2], c.replicas[0])
		c.blockGossip()
		c.cutOff(c.replicas[0])
		c.stop(2)
		c.start(2)
		waitReady(t, c.replicas[2])
		c.heal()
		c.stop(1)
		change(t, c.leader(), fsm.CreateTopic("afterwards"))
		eventually.True(t, eventually.Soon, "both have it", func() error {
			for _, r := range c.running() {
				if _, ok := r.registry.State().Lookup("afterwards"); !ok {
					return errors.New("not yet")
				}
			}
			return nil
		})
	})
}

// A replica that is told to join a wrong port reports what listens there, and which port to use instead.
func TestJoinAtAWrongPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		web := serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			_ = json.NewEncoder(w).Encode(r.Status(req.Context()))
		}))

		other := serveHTTP(t, http.NotFoundHandler())

		nsqd := answering(t, "\x00\x00\x00\x12\x00\x00\x00\x01E_BAD_PROTOCOL")
		lookupd := answering(t, "\x00\x00\x00\x02OK")
		newcomer := open(t, joiningAt(t, "127.0.0.1:1"))
		for name, c := range map[string]struct{ address, want string }{
			"HTTP":       {web, "an HTTP port, not a gossip port: join " + r.gossip.Address},
			"other HTTP": {other, "an HTTP port, not a gossip port: gossip is on port 4163"},
			"cluster port": {r.port.Addr().String(),
				"the cluster port of a replica, not a gossip port: join " + r.gossip.Address},
			"nsqd":       {nsqd, "the TCP port of an nsqd, not a gossip port: gossip is on port 4163"},
			"nsqlookupd": {lookupd, "the TCP port of a lookupd, not a gossip port: gossip is on port 4163"},
			"nobody":     {"127.0.0.1:1", "no replica responds at gossip address"},
		} {
			if err := joinError(newcomer, c.address); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: error %v, want %q", name, err, c.want)
			}
		}
		for address, want := range map[string]string{
			r.port.Addr().String(): "the cluster port of a replica, not a gossip port: join " +
				r.gossip.Address,
			"no..name:4163": "no..name has no IP address", // This name is invalid.
		} {
			wrong := open(t, joiningAt(t, address))
			eventually.True(t, eventually.Soon, "what is wrong with -join is in the status", func() error {
				if s := wrong.Status(t.Context()); !strings.Contains(s.WaitingFor, want) {
					return errors.New(s.WaitingFor)
				}
				return nil
			})
		}
	})
}

// answering returns the address of a server that sends each client the same response and disconnects.
func answering(t *testing.T, answer string) string {
	l := listen(t)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 4096))
			_, _ = fmt.Fprint(c, answer)
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

func joiningAt(t *testing.T, address string) Config {
	cfg := testConfig(t)
	cfg.Name, cfg.BootstrapExpect, cfg.Gossip.Join = "r2", 0, []string{address}
	return cfg
}

// serveHTTP returns the address of an HTTP server on a new machine.
func serveHTTP(t *testing.T, handler http.Handler) string {
	l, server := listen(t), &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return l.Addr().String()
}
