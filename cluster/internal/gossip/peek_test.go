package gossip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// A replica with keys from the first step of a rotation must notice that it needs new ones once the
// cluster has completed the rotation.
func TestPeekWithAHalfRotatedRing(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		old, next := keys.New(), keys.New()
		store := new(keys.Store)
		store.SetFile(keys.Ring{}.With(next))
		member := startNode(t, h, "a", func(c *Callbacks) { c.Keys = store })
		contacts := startNode(t, h, "b", nil).Peek(t.Context(), member.Address, keys.Ring{}.With(old).With(next))
		if !(Survey{Contacts: contacts}).NeedsKeys() {
			t.Errorf("no need for keys after finding %+v", contacts)
		}
	})
}

// A replica that is shutting down no longer lists itself as alive. It must not be mistaken for a load
// balancer in front of the members that it still lists.
func TestPeekAtALeavingReplica(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		leaving, _ := startMember(t, h, "leaving", "")
		neighbor, cluster := startMember(t, h, "neighbor", "")
		join(t, leaving, neighbor)
		sees(t, leaving, neighbor)
		cluster.Store("other")
		neighbor.Update()
		time.Sleep(time.Second)
		if err := leaving.list.Leave(leaveWait); err != nil {
			t.Fatal(err)
		}
		newcomer := startNode(t, h, "newcomer", nil)
		for _, c := range newcomer.Peek(t.Context(), leaving.Address, keys.Ring{}) {
			if c.State != Absent || c.Cluster != "" {
				t.Errorf("got the state %d and the cluster %q, want Absent and no cluster", c.State, c.Cluster)
			}
		}
	})
}

// A peek believes only what a replica with the same keys could have sent.
func TestResponsesToAPeek(t *testing.T) {
	meta, ip, ring := announcement(t, "a").Meta, []byte{10, 0, 0, 1}, keys.Ring{}.With(keys.New())
	list := func(meta, ip []byte) []byte {
		return message(t, pushPullMsg, stateHeader{Nodes: 1}, nodeState{Meta: meta, Addr: ip, Vsn: versions()})
	}
	encrypted := func(size uint32) []byte { return binary.BigEndian.AppendUint32([]byte{encryptMsg}, size) }
	for name, c := range map[string]struct {
		ring     keys.Ring
		response []byte
		members  int
		err      error
	}{
		"a replica":                  {response: list(meta, ip), members: 1},
		"a node without a name":      {response: list([]byte(`{"i":"a"}`), ip)},
		"a node without an IP":       {response: list(meta, ip[:1])},
		"not encrypted":              {ring: ring, response: list(meta, ip), err: errNotEncrypted},
		"another protocol":           {ring: ring, response: []byte("HTTP"), err: errForeign},
		"an empty encrypted list":    {ring: ring, response: encrypted(0), err: errForeign},
		"the longest encrypted list": {ring: ring, response: encrypted(maxStream), err: io.EOF},
		"a longer one":               {ring: ring, response: encrypted(maxStream + 1), err: errForeign},
	} {
		conn := replayConn{in: bytes.NewReader(c.response)}
		conn.Conn, _ = net.Pipe()
		if members, err := pullMembers(t.Context(), conn, c.ring); len(members) != c.members || !errors.Is(err, c.err) {
			t.Errorf("%s: %+v, error %v", name, members, err)
		}
		_ = conn.Conn.Close()
	}
}

// A replica that stops does not wait for a silent seed.
func TestPullEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, _ := net.Pipe()
		ctx, cancel := context.WithTimeout(t.Context(), seedTimeout/2)
		defer cancel()
		began := time.Now()
		if _, err := pullMembers(ctx, near, keys.Ring{}); err == nil || time.Since(began) >= seedTimeout {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}
