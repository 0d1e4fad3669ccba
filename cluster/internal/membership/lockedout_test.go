package membership

import (
	"net"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/testkit/ports"
)

// A replica that starts just after it was probed must not get a TLS handshake, which it would log.
func TestRefusedProbeIsNotFollowedByTLS(t *testing.T) {
	closed, _ := ports.Pair()
	_ = closed.Close()
	_, refused := net.Dial("tcp", closed.Addr().String())
	r := newReplica(t, nil)
	r.Port = scriptedPort{Port: r.Port, err: refused}
	peer, peerGossip := ports.Pair()
	defer func() { _ = peer.Close() }()

	r.FetchKeys(t.Context(), []string{r.Gossip.Address, peerGossip})

	// Connections are accepted in order, so ours comes first unless FetchKeys has made one.
	ours, err := net.Dial("tcp", peer.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ours.Close() }()
	first, err := peer.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = first.Close() }()
	if first.RemoteAddr().String() != ours.LocalAddr().String() {
		t.Error("FetchKeys connected to a cluster port that had refused its probe")
	}
}

func TestWhatAMemberWithoutALeaderWaitsFor(t *testing.T) {
	r := newReplica(t, nil, "y", "z")
	for _, c := range []struct {
		leader     string
		keysDiffer bool
		want       string
	}{
		{"", false, "it was removed"},
		{"", true, "the other replicas use different keys"},
		{"z", true, "is receiving its log"},
	} {
		r.leader, r.Port = c.leader, scriptedPort{keysDiffer: c.keysDiffer}
		if got := r.WaitingFor(); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// A replica without a cluster gives up its keys only if they keep it from the replicas that are left.
func TestIsCutOffByKeys(t *testing.T) {
	locked, cluster := gossip.Contact{State: gossip.Locked}, gossip.Contact{State: gossip.Responded, Cluster: "c"}
	r := newReplica(t, nil)
	check := func(when string, want bool, contacts ...gossip.Contact) {
		t.Helper()
		if r.contacts = contacts; r.isCutOffByKeys() != want {
			t.Errorf("%s: want %v", when, want)
		}
	}
	check("without keys", false, locked)
	r.gets(t, encryptedKeys("c"))
	check("the cluster is gone", true, locked)
	check("the cluster is still there", false, locked, cluster)
	check("the cluster is down", false, gossip.Contact{State: gossip.Absent})
	if err := r.Invited("c"); err != nil {
		t.Fatal(err)
	}
	check("a member", false, locked)
	if r.discardKeys() || r.restarts() || r.Keys.Cluster() != "c" {
		t.Error("a member discarded its keys")
	}
}
