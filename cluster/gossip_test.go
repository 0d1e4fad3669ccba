package cluster_test

import (
	"bytes"
	"compress/lzw"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// aliveNode is memberlist's message that a node is alive. Its type is 4.
type aliveNode struct {
	Incarnation uint32
	Node        string
	Addr        []byte
	Port        uint16
	Meta        []byte
	Vsn         []uint8
}

// gossipMessage encodes a message as memberlist does.
func gossipMessage(t testing.TB, kind byte, content any) []byte {
	t.Helper()
	b := bytes.NewBuffer([]byte{kind})
	if err := codec.NewEncoder(b, new(codec.MsgpackHandle)).Encode(content); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// announcementOf returns memberlist's message that a replica is alive, with a gossip port on which nothing listens.
func announcementOf(t testing.TB, m gossip.Meta) aliveNode {
	t.Helper()
	meta, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return aliveNode{
		Incarnation: 1,
		Node:        fmt.Sprint(m.ID, "-", m.Incarnation),
		Addr:        []byte{127, 0, 0, 1},
		Port:        1,
		Meta:        meta,
		Vsn:         []uint8{1, 5, 2, 0, 0, 0},
	}
}

// nodeOf returns the node that memberlist would make of announcementOf.
func nodeOf(t testing.TB, m gossip.Meta) *memberlist.Node {
	t.Helper()
	alive := announcementOf(t, m)
	return &memberlist.Node{
		Name: alive.Node,
		Addr: alive.Addr,
		Port: alive.Port,
		Meta: alive.Meta,
		PMin: 1,
		PMax: 5,
		PCur: 2,
	}
}

// gossipBomb returns a compressed message of a few KiB that inflates to 40 MB.
func gossipBomb(t testing.TB) []byte {
	t.Helper()
	var b bytes.Buffer
	w := lzw.NewWriter(&b, lzw.LSB, 8)
	for block := make([]byte, 1<<20); b.Len() < 30<<10; {
		if _, err := w.Write(block); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return gossipMessage(t, 9, struct {
		Algo uint8
		Buf  []byte
	}{Buf: b.Bytes()})
}

// sendGossip sends packets to the gossip of a replica, and then the bomb over 30 connections at once.
func sendGossip(t testing.TB, r *cluster.Replica, bomb []byte, packets ...[]byte) {
	t.Helper()
	h, _ := cluster.NewHost(t)
	udp, err := h.ListenPacket("udp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	for _, p := range packets {
		if _, err := udp.WriteTo(p, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(r.Gossip().Address))); err != nil {
			t.Fatal(err)
		}
	}
	var all sync.WaitGroup
	for range 30 {
		all.Go(func() {
			conn, err := h.DialContext(t.Context(), "tcp", r.Gossip().Address)
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(eventually.Soon))
			_, _ = conn.Write(bomb) // the replica may have closed it
			_, _ = io.Copy(io.Discard, conn)
		})
	}
	all.Wait()
}

// checkGossip waits until all running replicas see each other as alive, with the correct metadata.
func (w *world) checkGossip() {
	w.T.Helper()
	eventually.True(w.T, 2*eventually.Soon, "all know each other", func() error {
		for _, r := range w.running() {
			for _, o := range w.running() {
				if m, _ := r.Members().Get(o.ID()); !m.Alive || m.Meta != o.Meta() {
					return fmt.Errorf("%s sees %s as %+v", r.Name(), o.Name(), m)
				}
			}
		}
		return nil
	})
}

// Whatever arrives at the gossip ports, the cluster keeps its leader and its members, and a follower can restart.
func TestInvalidGossipIsHarmless(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		w.checkGossip()
		leading := w.leader()
		term := leading.Raft().CurrentTerm()
		packets := [][]byte{gossipMessage(t, 4, struct {
			Node string
			Addr []byte
		}{"ghost", []byte{1}}), []byte("GET / HTTP/1.1\r\n\r\n"), make([]byte, 60000)}
		for _, r := range w.running() {
			wrong := r.Meta()
			wrong.ClusterPort, wrong.TCP, wrong.HTTP = 1, 1, 1
			n := announcementOf(t, wrong)
			n.Incarnation, n.Port = math.MaxUint32, uint16(r.Gossip().Port)
			packets = append(packets, gossipMessage(t, 4, n))
		}
		invented := leading.Meta()
		for i := range 1000 { // These all point at the leader's port.
			invented.ID, invented.Name = fmt.Sprintf("%032d", i), fmt.Sprint("invented", i)
			packets = append(packets, gossipMessage(t, 4, announcementOf(t, invented)))
		}
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		bomb := gossipBomb(t)
		for _, r := range w.running() {
			sendGossip(t, r, bomb, packets...)
		}
		w.checkGossip()
		cluster.MustChange(t, w.follower(), fsm.CreateTopic("afterwards"))
		stopped := w.follower()
		w.stop(stopped)
		w.startAgain(stopped)
		w.ready()
		w.checkGossip()
		w.checkSameState()
		if now := w.leader(); now != leading || now.Raft().CurrentTerm() != term || len(now.Servers().All()) != 3 {
			t.Errorf("%s leads in term %d, with %d servers",
				now.Name(), now.Raft().CurrentTerm(), len(now.Servers().All()))
		}
		eventually.True(t, eventually.Soon, "memory is free again", func() error {
			runtime.GC()
			runtime.ReadMemStats(&after)
			if after.HeapAlloc > before.HeapAlloc+100<<20 {
				return fmt.Errorf("%d MB are used, and before %d", after.HeapAlloc>>20, before.HeapAlloc>>20)
			}
			return nil
		})
	})
}

// After a recovery, a former member announces another cluster without this cluster's signature. That must not cost the
// member its vote or its address.
func TestUnsignedGossipCannotMoveAMember(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		w.sharesKeys()
		w.checkGossip()
		victim, leading := w.follower(), w.leader()
		stats := victim.Meta()
		stats.Cluster, stats.Incarnation, stats.Reader, stats.ClusterPort = "other", math.MaxUint64, true, 1
		node := nodeOf(t, stats)
		if err := leading.Gossip().NotifyAlive(node); err == nil || !strings.Contains(err.Error(), "another cluster") {
			t.Errorf("the announcement is not rejected: %v", err)
		}
		if m, _ := leading.Members().Get(victim.ID()); m.Meta != victim.Meta() {
			t.Errorf("gossip lists the server as %+v", m)
		}
		if known := leading.Peers().Get(victim.ID()); known.Reader ||
			known.Incarnation != victim.Meta().Incarnation || strings.HasSuffix(known.Hint, ":1") {
			t.Errorf("the peer table has %+v", known)
		}
	})
}

// A server that claimed to have no cluster would look wiped to the leader.
func TestUnsignedGossipCannotResetAMember(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		w.sharesKeys()
		w.checkGossip()
		forged := w.follower().Meta()
		forged.Cluster = ""
		forged.Incarnation++
		node := nodeOf(t, forged)
		if err := w.leader().Gossip().NotifyAlive(node); err == nil || !strings.Contains(err.Error(), "signature") {
			t.Errorf("the announcement is not rejected: %v", err)
		}
	})
}

// Gossip tells an older version which log format it would need, and lets the leader recognize a copied data path.
// The handshake says whether a replica is a reader, for peers that gossip does not reach.
func TestWhatAReplicaAnnounces(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		voter := w.startCluster(1)[0]
		reader := w.start(w.AddReplica("r2", "-join=r1", "-reader"))
		w.ready()
		cluster.AwaitFormat(t, reader)
		w.checkGossip()
		m, _ := voter.Members().Get(reader.ID())
		hello := reader.Local().Hello()
		if m.InForce != fsm.MaxFormat || hello.NewestStart() != (storage.Start{Number: m.Start, Nonce: m.Nonce}) {
			t.Errorf("gossip has %+v, and the handshake %+v", m, hello)
		}
		if !hello.Reader {
			t.Errorf("the handshake has %+v", hello)
		}
	})
}
