package gossip

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func TestPeek(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		ring, other := keys.Ring{}.With(keys.New()), keys.Ring{}.With(keys.New())
		var store keys.Store
		store.SetFile(ring)
		encrypted := startNode(t, h, "e", func(c *Callbacks) { c.Keys = &store })
		plain, _ := startMember(t, h, "p", "prod")
		me := startNode(t, h, "me", nil)
		paused, err := h.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer paused.Close()
		for name, c := range map[string]struct {
			address string
			ring    keys.Ring
			state   ContactState
			cluster string
		}{
			"a cluster":        {plain.Address, keys.Ring{}, Responded, "prod"},
			"with its key":     {encrypted.Address, ring, Responded, ""},
			"without its key":  {encrypted.Address, keys.Ring{}, Locked, ""},
			"with another key": {encrypted.Address, other, Locked, ""},
			"it has no key":    {plain.Address, ring, Locked, ""},
			"its own address":  {fmt.Sprint("localhost:", me.Port), keys.Ring{}, Self, ""},
			"nothing listens":  {"127.0.0.1:1", keys.Ring{}, Absent, ""},
			"a paused process": {paused.Addr().String(), keys.Ring{}, Stalled, ""},
		} {
			got := me.Peek(t.Context(), c.address, c.ring)
			if len(got) != 1 || got[0].State != c.state || got[0].Cluster != c.cluster {
				t.Errorf("%s: %+v", name, got)
			}
		}
		if all := pool(me) + pool(plain) + pool(encrypted); all != "[me][p][e]" {
			t.Errorf("peeking changed the pools: %s", all)
		}
	})
}

func TestMemberJoinsOnlyItsOwnCluster(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		prod, _ := startMember(t, h, "prod1", "prod")
		peer, _ := startMember(t, h, "prod2", "prod")
		blank, _ := startMember(t, h, "blank", "")
		remembered, _ := startMember(t, h, "stage", "stage")
		listed, _ := startMember(t, h, "dev", "dev")
		prod.Remember(peer.Address, blank.Address, remembered.Address)
		prod.AddSeeds(blank.Address, listed.Address)
		prod.joinRound(t.Context())
		if all := pool(prod) + pool(blank) + pool(remembered) +
			pool(listed); all != "[prod1 prod2][blank][stage][dev]" {
			t.Errorf("pools: %s", all)
		}
		_, reportsDev := prod.members.Get("dev")
		_, reportsStage := prod.members.Get("stage")
		if !reportsDev || reportsStage {
			t.Errorf("reports the cluster at -join: %v, and at a remembered address: %v", reportsDev, reportsStage)
		}
	})
}

// After raftlookupd recover, a server belongs to another cluster. It counts as missing, and neither it nor
// the newcomers around it are joined.
func TestRecoveredServerIsNotJoined(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		me, _ := startMember(t, h, "me", "prod")
		me.members.setServers(func() map[string]bool { return map[string]bool{"me": true, "server": true} })
		recovered, _ := startMember(t, h, "server", "recovered")
		me.callbacks.Known = func(string) string { return recovered.Address }
		blank, _ := startMember(t, h, "blank", "")
		blank.AddSeeds(recovered.Address)
		blank.joinRound(t.Context())
		me.AddSeeds(blank.Address)
		me.joinRound(t.Context())
		if m, _ := me.members.Get("server"); !m.Alive || pool(me) != "[me]" || len(me.unseen()) != 1 {
			t.Errorf("it lists %+v, has the pool %s, and misses %v", m, pool(me), me.unseen())
		}
	})
}

// A replica of release 0.3.0 joins its remembered addresses without checking which cluster is
// there.
func TestNewcomerIgnoresAClusterThatContactsIt(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		prod, _ := startMember(t, h, "prod", "prod")
		blank, _ := startMember(t, h, "blank", "")
		join(t, prod, blank)
		// This merge is certain to have happened by the time it returns.
		join(t, blank, prod)
		if got := pool(blank); got != "[blank]" || len(blank.Survey().Clusters()) > 0 {
			t.Errorf("pool %s, reached %v", got, blank.Survey().Clusters())
		}
		blank.AddSeeds(prod.Address)
		blank.joinRound(t.Context())
		if got := pool(blank); got != "[blank prod]" || blank.Survey().Clusters()["prod"] != 1 {
			t.Errorf("with -join: pool %s, reached %v", got, blank.Survey().Clusters())
		}
	})
}

func TestClustersSeparate(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		a, clusterOfA := startMember(t, h, "a", "")
		b, clusterOfB := startMember(t, h, "b", "")
		join(t, a, b)
		awaitPool(t, b, "[a b]")
		a.AddSeeds(b.Address)
		a.joinRound(t.Context())
		clusterOfB.Store("stage")
		b.Update()
		eventually.True(t, eventually.Soon, "the survey is outdated", func() error {
			if a.Survey().Current {
				return errors.New("it still says that b is blank")
			}
			return nil
		})
		clusterOfA.Store("prod")
		a.Update()
		// a has stopped sending to b. This join stands in for b's own push/pull, which takes up to
		// a minute.
		join(t, b, a)
		awaitPool(t, a, "[a]")
		awaitPool(t, b, "[b]")
	})
}

// Debian resolves a machine's own name to 127.0.1.1, where a replica with -gossip-address does not listen.
func TestOwnNameResolvesToLoopback(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		for bound, want := range map[string]ContactState{"10.0.0.1": Self, "127.0.0.2": Absent} {
			me := &Gossip{host: h, Port: 1, bound: netip.MustParseAddr(bound)}
			if got := me.Peek(t.Context(), "127.0.0.1:1", keys.Ring{}); got[0].State != want {
				t.Errorf("bound to %s: %+v", bound, got)
			}
		}
	})
}

func TestListensAt(t *testing.T) {
	h := simnet.New(1).Add("machine", "10.0.0.1", "10.0.0.2").Host()
	for bound, want := range map[string]bool{"": true, "0.0.0.0": true, "10.0.0.1": false, "10.0.0.2": true} {
		g := &Gossip{host: h, Port: int(contacted.Port())}
		if g.bound, _ = netip.ParseAddr(bound); g.listensAt(contacted) != want {
			t.Errorf("bound to %q: want %v", bound, want)
		}
	}
}
