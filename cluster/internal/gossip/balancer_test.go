package gossip

import (
	"io"
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// startBalancer returns the address of a round-robin TCP proxy in front of the given nodes.
func startBalancer(t *testing.T, h host.Host, backends ...*Gossip) string {
	t.Helper()
	l, err := h.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for i := 0; ; i++ {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer client.Close()
				backend, err := h.DialContext(t.Context(), "tcp", backends[i%len(backends)].Address)
				if err != nil {
					return
				}
				defer backend.Close()
				go func() { _, _ = io.Copy(backend, client) }()
				_, _ = io.Copy(client, backend)
			}()
		}
	}()
	return l.Addr().String()
}

// Newcomers behind the same load balancer must not hide the cluster, or they would found a second
// one.
func TestSurveyFindsTheClusterBehindABalancer(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		var store keys.Store
		store.SetFile(keys.Ring{}.With(keys.New()))
		encrypted := startNode(t, h, "e", func(c *Callbacks) { c.Keys = &store })
		plain, _ := startMember(t, h, "p", "prod")
		for _, member := range []*Gossip{plain, encrypted} {
			me := startNode(t, h, "me", nil)
			me.AddSeeds(startBalancer(t, h, startNode(t, h, "blank", nil), me, member))
			me.joinRound(t.Context())
			if s := me.Survey(); s.Clusters()["prod"] == 0 && !s.NeedsKeys() {
				t.Errorf("missed %s: %+v", member.name, s.Contacts)
			}
		}
	})
}

// The load balancer routes the peek to the other member, and the join that follows back to the
// caller.
func TestRejoinThroughABalancer(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		me, _ := startMember(t, h, "me", "prod")
		peer, _ := startMember(t, h, "peer", "prod")
		me.AddSeeds(startBalancer(t, h, peer, me))
		me.joinRound(t.Context())
		if got := pool(me); got != "[me peer]" {
			t.Errorf("pool %s", got)
		}
	})
}

// A load balancer with only newcomers behind it is not searched forever, and a failed connection does not
// hide the newcomers.
func TestBalancerWithoutACluster(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		me, blank := startNode(t, h, "me", nil), startNode(t, h, "blank", nil)
		member, _ := startMember(t, h, "member", "prod")
		paused, err := h.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer paused.Close()
		for name, c := range map[string]struct {
			backends []*Gossip
			want     string
		}{
			"at the last attempt": {append(slices.Repeat([]*Gossip{blank}, balancerPeeks), member), "prod"},
			"too many attempts":   {append(slices.Repeat([]*Gossip{blank}, balancerPeeks+1), member), ""},
			"too much time":       {[]*Gossip{blank, {Address: paused.Addr().String()}, member}, ""},
		} {
			got := me.Peek(t.Context(), startBalancer(t, h, c.backends...), keys.Ring{})[0]
			if got.State != Responded || got.Cluster != c.want {
				t.Errorf("%s: state %d, cluster %q", name, got.State, got.Cluster)
			}
		}
	})
}
