package port

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// rotation is a pair of replicas on a slow link.
type rotation struct {
	t        *testing.T
	from, to *testPort
	keys     keys.Keys
}

func (n *testNetwork) startRotation(noServers bool) *rotation {
	n.SetNormal(simnet.Link{Delay: 40 * time.Millisecond})
	r := &rotation{t: n.t, keys: newKeys(true)}
	r.from = n.start(replica{id: "a", cluster: "c", keys: r.keys, noServers: noServers})
	r.to = n.start(replica{id: "b", cluster: "c", keys: r.keys})
	r.from.Peers.AddAddress(r.to.id, r.to.address)
	return r
}

// retireKey rotates the key. Only the dialer takes the last step, which retires the old one.
func (r *rotation) retireKey() {
	for r.keys = r.keys.Rotated(); r.keys.Rotating(); r.keys, _ = r.keys.Next() {
		setKeys(r.t, r.from.Keys, r.keys)
		setKeys(r.t, r.to.Keys, r.keys)
	}
	setKeys(r.t, r.from.Keys, r.keys)
}

func TestRevokedRaftConnectionIsReplaced(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		r := n.startRotation(false)
		old := r.from.mustDial(t, KindRaft, r.to)
		r.retireKey()
		r.from.DropUnauthenticated() // A repetition changes nothing.
		if err := echoes(old); err != nil {
			t.Errorf("the connection was closed before it had a replacement: %v", err)
		}
		if err := r.from.AwaitReplacements(t.Context(), r.to.id); err != nil || echoes(old) == nil {
			t.Errorf("the replaced connection is still open; error %v", err)
		}
		if _, ok := r.from.takeSpare("c"); ok {
			t.Error("the replacement was used for another replica")
		}
		for i, kind := range []byte{KindCall, KindRaft, KindRaft} {
			began := time.Now()
			c, err := r.from.Dial(t.Context(), kind, r.to.id)
			if took := time.Since(began); err != nil || (took == 0) != (i == 1) {
				t.Fatalf("dial %d took %s, error %v; only dial 1 should get the replacement", i, took, err)
			}
			defer func() {
				if err := echoes(c); err != nil {
					t.Errorf("connection %d: %v", i, err)
				}
			}()
		}
		time.Sleep(2 * HandshakeTimeout) // A replacement that is in use does not expire.
	})
}

func TestRevokedConnectionsClose(t *testing.T) {
	for name, c := range map[string]struct {
		kind      byte
		noServers bool
		// then runs after the key has been retired. No connection may be open when it returns.
		then func(*testNetwork, *rotation)
	}{
		"a call":                            {kind: KindCall},
		"a journal":                         {kind: KindJournal},
		"Raft to a replica that is removed": {kind: KindRaft, noServers: true},
		"Raft to a replica that is silent": {kind: KindRaft, then: func(n *testNetwork, _ *rotation) {
			n.SetNormal(simnet.Link{Delay: time.Minute})
			time.Sleep(HandshakeTimeout)
		}},
		"a replacement that nobody takes": {kind: KindRaft, then: func(*testNetwork, *rotation) {
			time.Sleep(2 * HandshakeTimeout)
		}},
		"a replacement whose key is retired too": {kind: KindRaft, then: func(_ *testNetwork, r *rotation) {
			time.Sleep(HandshakeTimeout / 2)
			r.retireKey()
		}},
	} {
		simulateCase(t, name, func(t *testing.T, n *testNetwork) {
			r := n.startRotation(c.noServers)
			r.from.mustDial(t, c.kind, r.to)
			r.retireKey()
			if c.then != nil {
				c.then(n, r)
			}
			synctest.Wait()
			if open := r.from.open.Len(); open > 0 {
				t.Errorf("%d connections are open", open)
			}
		})
	}
}

// hanging makes each handshake ignore its deadline, as one that waits for the disk does.
type hanging struct{ Local }

func (h hanging) Hello() peers.Hello {
	time.Sleep(time.Minute)
	return h.Local.Hello()
}

func TestRevokedConnectionClosesWhileItsReplacementHangs(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		r := n.startRotation(false)
		old := r.from.mustDial(t, KindRaft, r.to)
		r.from.Local = hanging{r.from.Local}
		r.retireKey()
		began := time.Now()
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if r.from.AwaitReplacements(impatient, r.to.id) == nil {
			t.Error("the wait has outlasted its context")
		}
		err := r.from.AwaitReplacements(t.Context(), r.to.id)
		if took := time.Since(began); err != nil || took > HandshakeTimeout || echoes(old) == nil {
			t.Errorf("the connection stayed open for %s or longer; error %v", took, err)
		}
	})
}
