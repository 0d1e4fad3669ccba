package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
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

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
)

// startNode starts the gossip of a replica with that id. alter may change its callbacks, and may be nil.
func startNode(t testing.TB, id string, alter func(*Callbacks)) *Gossip {
	t.Helper()
	ask := Callbacks{Describe: func() Meta { return Meta{ID: id, Name: id, Incarnation: 1} }, Learn: func(Member) {}}
	if alter != nil {
		alter(&ask)
	}
	g, err := Start(Config{Bind: "127.0.0.1:0", Advertise: "127.0.0.1"}, ask, NewMembers(),
		slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g
}

func join(t testing.TB, g, to *Gossip) {
	t.Helper()
	if _, err := g.List.Join([]string{to.Address}); err != nil {
		t.Fatal(err)
	}
}

// sendPackets sends packets to the gossip of g.
func sendPackets(t testing.TB, g *Gossip, packets ...[]byte) {
	t.Helper()
	c, err := net.Dial("udp", g.Address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, p := range packets {
		if _, err := c.Write(p); err != nil {
			t.Fatal(err)
		}
	}
}

// sendStream sends bytes over TCP, and returns when g has closed the connection.
func sendStream(t testing.TB, g *Gossip, b []byte) (answer []byte) {
	t.Helper()
	c, err := net.Dial("tcp", g.Address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(eventually.Soon))
	_, _ = c.Write(b) // g may have closed it
	answer, _ = io.ReadAll(c)
	return answer
}

// sees waits until g lists the living node of to as it announces itself.
func sees(t testing.TB, g, to *Gossip) {
	t.Helper()
	want := to.ask.Describe()
	eventually.True(t, eventually.Soon, g.name+" sees "+to.name, func() error {
		if m, _ := g.members.Get(want.ID); !m.Alive || m.Meta != want {
			return fmt.Errorf("it sees %+v", m)
		}
		return nil
	})
}

// announcement returns the message of a replica that is alive.
func announcement(t testing.TB, id string) aliveNode {
	t.Helper()
	m := Meta{ID: id, Name: id, Incarnation: 1}
	meta, err := m.encode()
	if err != nil {
		t.Fatal(err)
	}
	return aliveNode{
		Incarnation: 1,
		Node:        nodeName(m),
		Addr:        []byte{127, 0, 0, 1},
		Port:        9,
		Meta:        meta,
		Vsn:         versions(),
	}
}

// Nodes that no replica announces are not listed, but an honest node in the same packet is. Replicas continue to
// exchange their lists.
func TestNodesThatNoReplicaAnnounces(t *testing.T) {
	g, other := startNode(t, "a", nil), startNode(t, "b", nil)
	var bad [][]byte
	for i, alter := range []func(*aliveNode){
		func(n *aliveNode) { n.Addr, n.Vsn, n.Meta = []byte{1}, nil, nil },
		func(n *aliveNode) { n.Addr = []byte{1} },
		func(n *aliveNode) { n.Addr = make([]byte, 4) },
		func(n *aliveNode) { n.Addr = make([]byte, 16) },
		func(n *aliveNode) { n.Addr = []byte{224, 0, 0, 1} },
		func(n *aliveNode) { n.Addr = []byte{255, 255, 255, 255} },
		func(n *aliveNode) { n.Vsn = nil },
		func(n *aliveNode) { n.Vsn = []uint8{0, 0, 0, 0, 0, 0} },
		func(n *aliveNode) { n.Vsn = []uint8{5, 5, 5, 0, 0, 0} },
		func(n *aliveNode) { n.Vsn = []uint8{1, 5, 3, 0, 0, 0} },
		func(n *aliveNode) { n.Vsn = []uint8{1, 5, 2, 1, 1, 1} },
		func(n *aliveNode) { n.Meta = nil },
		func(n *aliveNode) { n.Meta = []byte(`{"n":"x"}`) },
		func(n *aliveNode) { n.Node = "ghost" },
	} {
		n := announcement(t, fmt.Sprint("ghost", i))
		alter(&n)
		bad = append(bad, message(t, aliveMsg, n))
		sendPackets(t, g, message(t, aliveMsg, n))
	}
	sendPackets(t, g, append(message(t, aliveMsg, announcement(t, "long")), make([]byte, maxPacket)...))
	sendPackets(t, g, compound(append(bad[:2:2], message(t, aliveMsg, announcement(t, "honest")))...))
	eventually.True(t, eventually.Soon, "the honest one is listed", func() error {
		if m, known := g.members.Get("honest"); !known {
			return fmt.Errorf("it is %+v", m)
		}
		return nil
	})
	if n := len(g.List.Members()); n != 2 {
		t.Errorf("%d nodes are listed, want itself and the honest one", n)
	}
	join(t, other, g)
	sees(t, g, other)
	sees(t, other, g)
}

// A node that says that it is part of the cluster is listed only with the signature of the cluster's keys.
func TestForgedNode(t *testing.T) {
	k := keys.First("c")
	k.Required = true
	store := new(keys.Store)
	if err := store.Update(func(keys.Keys) (keys.Keys, error) { return k, nil }); err != nil {
		t.Fatal(err)
	}
	g := startNode(t, "a", func(c *Callbacks) {
		c.Keys = store
		c.Describe = func() Meta { return Meta{ID: "a", Name: "a", Incarnation: 1, Cluster: "c"} }
	})
	announce := func(id string, k keys.Keys) aliveNode {
		n := announcement(t, id)
		raw, err := Meta{ID: id, Incarnation: 1, Name: id, Cluster: "c"}.encode()
		if err != nil {
			t.Fatal(err)
		}
		n.Meta = seal(raw, k.Sign(signed(n.Node, netip.AddrPortFrom(netip.AddrFrom4([4]byte(n.Addr)), n.Port), raw)...))
		return n
	}
	sendPackets(t, g, message(t, aliveMsg, announce("unsigned", keys.Keys{})),
		message(t, aliveMsg, announce("forged", keys.First("c"))))
	eventually.True(t, eventually.Soon, "the honest one is listed", func() error {
		sendPackets(t, g, message(t, aliveMsg, announce("honest", k)))
		if _, known := g.members.Get("honest"); !known {
			return errors.New("it is not")
		}
		return nil
	})
	for _, id := range []string{"forged", "unsigned"} {
		if _, known := g.members.Get(id); known {
			t.Errorf("the %s one is listed", id)
		}
	}
}

// Another replica may list a node that no replica announces. The other nodes of its list are accepted.
func TestListWithABadNode(t *testing.T) {
	g := startNode(t, "a", nil)
	good := announcement(t, "good")
	state := nodeState{
		Name:        good.Node,
		Addr:        good.Addr,
		Port:        good.Port,
		Meta:        good.Meta,
		Incarnation: 1,
		Vsn:         good.Vsn,
	}
	ghost, loud, fat := state, state, state
	fat.Name, fat.Meta = "fat-1",
		append(bytes.Replace(state.Meta, []byte("good"), []byte("fat"), 2), make([]byte, maxMeta)...)
	for i := range maxMeta {
		fat.Meta[len(fat.Meta)-1-i] = ' '
	}
	ghost.Name, ghost.Addr, ghost.Vsn = "ghost", []byte{1}, make([]uint8, 6)
	loud.Name, loud.Incarnation = "a-1", math.MaxUint32
	list := message(t, pushPullMsg, stateHeader{Nodes: 4, Join: true}, ghost, fat, state, loud)
	for _, sent := range [][]byte{list, deflated(t, list, 0)} {
		if answer := sendStream(t, g, sent); len(answer) == 0 {
			t.Error("no answer")
		}
	}
	eventually.True(t, eventually.Soon, "the good one is listed", func() error {
		if _, known := g.members.Get("good"); !known {
			return fmt.Errorf("nodes: %v", g.List.Members())
		}
		return nil
	})
	if n := len(g.List.Members()); n != 2 {
		t.Errorf("%d nodes are listed, want itself and the good one", n)
	}
}

// Whatever the length that a message claims or inflates to, memory is reserved for a few hundred nodes at most.
func TestLongMessages(t *testing.T) {
	g, other := startNode(t, "a", nil), startNode(t, "b", nil)
	many := message(t, pushPullMsg, stateHeader{Nodes: 1 << 20})
	long := message(t, pushPullMsg, stateHeader{Nodes: 1}, nodeState{Name: strings.Repeat("x", 32<<20)})
	user := message(t, userMsg, struct{ UserMsgLen int }{20 << 20})
	for name, sent := range map[string][]byte{
		"many nodes":             many,
		"many nodes, compressed": deflated(t, many, 0),
		"40 MB of zeros":         deflated(t, []byte{pushPullMsg}, 40<<20),
		"a long name":            deflated(t, long, 0),
		"a message of a user":    user,
		"other bytes":            message(t, pushPullMsg, stateHeader{UserStateLen: 20 << 20}),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		var all sync.WaitGroup
		for range maxStreamsFrom {
			all.Go(func() { sendStream(t, g, sent) })
		}
		all.Wait()
		runtime.ReadMemStats(&after)
		if took := (after.TotalAlloc - before.TotalAlloc) >> 20; took > 4*maxStreamsFrom {
			t.Errorf("%s: %d connections took %d MB", name, maxStreamsFrom, took)
		}
	}
	join(t, other, g)
	sees(t, g, other)
}

// listed returns how many nodes memberlist lists, dead ones included.
func listed(t testing.TB, g *Gossip) int {
	t.Helper()
	answer, err := readStream(bytes.NewReader(sendStream(t, g, message(t, pushPullMsg, stateHeader{}))), time.Now())
	var header stateHeader
	if err == nil {
		_, err = io.CopyN(io.Discard, answer, 1)
	}
	if err == nil {
		err = codec.NewDecoder(answer, new(codec.MsgpackHandle)).Decode(&header)
	}
	if err != nil {
		t.Fatal(err)
	}
	return header.Nodes
}

// Invented nodes fill neither the list nor memory, and servers of the cluster still get in.
func TestInventedNodes(t *testing.T) {
	g := startNode(t, "a", func(c *Callbacks) {
		c.Servers = func() map[string]bool { return map[string]bool{"a": true, "b": true} }
	})
	invent := func(i int) aliveNode { return announcement(t, fmt.Sprint("invented", i)) }
	for i := range 1000 {
		sendPackets(t, g, message(t, aliveMsg, invent(i)))
	}
	eventually.True(t, eventually.Soon, "the list is full", func() error {
		if n := g.List.NumMembers(); n < 1+maxNonServers {
			return fmt.Errorf("%d nodes", n)
		}
		return nil
	})
	b := startNode(t, "b", nil)
	join(t, b, g)
	sees(t, g, b)
	if n := g.List.NumMembers(); n > 2+maxNonServers {
		t.Errorf("%d nodes are alive", n)
	}
	for i := range 3000 { // memberlist goes on listing dead ones
		n := invent(i)
		sendPackets(t, g, message(t, aliveMsg, n), message(t, deadMsg, accusation{1, n.Node, "x"}))
	}
	eventually.True(t, eventually.Soon, "others have come", func() error {
		if n := listed(t, g); n <= 2+maxNonServers || n > 2+maxRecent {
			return fmt.Errorf("%d nodes", n)
		}
		return nil
	})
}

// A replica refutes messages about itself, up to the greatest accepted incarnation.
func TestRefutation(t *testing.T) {
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	join(t, b, a)
	sees(t, a, b)
	sees(t, b, a)
	for _, incarnation := range []uint32{math.MaxUint32, newestIncarnation(time.Now())} {
		wrong := announcement(t, "a")
		wrong.Incarnation, wrong.Port = incarnation, uint16(a.Port)
		wrong.Meta = []byte(strings.Replace(string(wrong.Meta), `"n":"a"`, `"n":"evil"`, 1))
		sendPackets(t, b, message(t, aliveMsg, wrong), message(t, suspectMsg, accusation{incarnation, "a-1", "b-1"}))
		sendStream(t, b, message(t, pushPullMsg, stateHeader{Nodes: 1},
			nodeState{
				Name:        wrong.Node,
				Addr:        wrong.Addr,
				Port:        wrong.Port,
				Meta:        wrong.Meta,
				Incarnation: incarnation,
				Vsn:         wrong.Vsn,
			}))
		if incarnation < math.MaxUint32 {
			eventually.True(t, eventually.Soon, "b believes it", func() error {
				if m, _ := b.members.Get("a"); m.Name != "evil" {
					return fmt.Errorf("it sees %+v", m)
				}
				return nil
			})
		}
		eventually.True(t, eventually.Soon, "b sees a as it is", func() error {
			_, _ = a.List.Join([]string{b.Address}) // as KeepJoining does
			if m, _ := b.members.Get("a"); !m.Alive || m.Name != "a" {
				return fmt.Errorf("it sees %+v", m)
			}
			return nil
		})
	}
}

// Silent connections do not block others for long, and all goroutines end.
func TestSilentConnections(t *testing.T) {
	g, other := startNode(t, "a", nil), startNode(t, "b", nil)
	before := runtime.NumGoroutine()
	for range 5 * maxStreamsFrom {
		c, err := net.Dial("tcp", g.Address)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	if n := runtime.NumGoroutine() - before; n > maxStreamsFrom+8 {
		t.Errorf("%d goroutines for silent connections", n)
	}
	eventually.True(t, 4*seedTimeout, "another replica gets in", func() error {
		_, err := other.List.Join([]string{g.Address})
		return err
	})
	sees(t, g, other)
}

// The messages of the real library pass: with the longest packets, compressed or not, encrypted, and with a label.
func TestMessagesOfReplicasPass(t *testing.T) {
	for name, alter := range map[string]func(*memberlist.Config){
		"by default":     func(*memberlist.Config) {},
		"not compressed": func(mc *memberlist.Config) { mc.EnableCompression = false },
		"encrypted": func(mc *memberlist.Config) {
			mc.EnableCompression, mc.SecretKey, mc.Label = false, make([]byte, 32), strings.Repeat("l", 32)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var log output.Text
			var lists []*memberlist.Memberlist
			for i := range 12 {
				m := Meta{ID: fmt.Sprint(i), Name: strings.Repeat("n", 400), Incarnation: 1}
				mc := memberlist.DefaultLANConfig()
				mc.Name, mc.BindAddr, mc.BindPort, mc.AdvertiseAddr, mc.LogOutput = nodeName(m),
					"127.0.0.1", 0, "127.0.0.1", io.Discard
				mc.Delegate = &Gossip{ask: Callbacks{Describe: func() Meta { return m }}}
				alter(mc)
				if _, err := listen(host.Host{}, mc, func(string) bool {
					return false
				}, slog.New(slog.NewTextHandler(&log, nil))); err != nil {
					t.Fatal(err)
				}
				list, err := memberlist.Create(mc)
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = list.Shutdown() }()
				lists = append(lists, list)
				if _, err := list.Join([]string{lists[0].LocalNode().Address()}); err != nil {
					t.Fatal(err)
				}
			}
			eventually.True(t, eventually.Soon, "all see each other", func() error {
				for i, list := range lists {
					if n := list.NumMembers(); n != len(lists) {
						return fmt.Errorf("%d sees %d", i, n)
					}
				}
				return nil
			})
			for line := range strings.Lines(log.String()) {
				// On a busy machine, either side of a connection may time out.
				if !strings.Contains(line, "i/o timeout") && !strings.Contains(line, "reason=EOF") {
					t.Errorf("the guard refused something: %s", line)
				}
			}
		})
	}
}
