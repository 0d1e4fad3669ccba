package gossip

import (
	"io"
	"net"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
)

// startBalancer returns the address of a TCP proxy that passes connections to the nodes in turn.
func startBalancer(t *testing.T, backends ...*Gossip) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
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
				backend, err := net.Dial("tcp", backends[i%len(backends)].Address)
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

// New replicas that are behind the balancer too must not hide the cluster, or they would found another.
func TestSurveyFindsTheClusterBehindABalancer(t *testing.T) {
	var store keys.Store
	store.SetFile(keys.Ring{}.With(keys.New()))
	encrypted := startNode(t, "e", func(c *Callbacks) { c.Keys = &store })
	plain, _ := startMember(t, "p", "prod")
	for _, member := range []*Gossip{plain, encrypted} {
		me := startNode(t, "me", nil)
		me.AddSeeds(startBalancer(t, startNode(t, "blank", nil), me, member))
		me.joinRound(t.Context())
		if s := me.Survey(); s.Clusters()["prod"] == 0 && !s.NeedsKeys() {
			t.Errorf("missed %s: %+v", member.name, s.Contacts)
		}
	}
}

// The balancer passes the peek to the other member, and the next connection back to the caller.
func TestRejoinThroughABalancer(t *testing.T) {
	me, _ := startMember(t, "me", "prod")
	peer, _ := startMember(t, "peer", "prod")
	me.AddSeeds(startBalancer(t, peer, me))
	me.joinRound(t.Context())
	if got := pool(me); got != "[me peer]" {
		t.Errorf("pool %s", got)
	}
}
