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
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/output"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// Implausible nodes are not listed, but an honest node in the same packet is, and replicas can
// still exchange their lists afterwards.
func TestImplausibleNodesAreNotListed(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		g, other := startNode(t, h, "a", nil), startNode(t, h, "b", nil)
		var bad [][]byte
		for i, alter := range []func(*aliveNode){
			func(n *aliveNode) {
				n.Addr = []byte{1}
				n.Vsn = nil
				n.Meta = nil
			},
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
		if n := len(g.list.Members()); n != 2 {
			t.Errorf("%d nodes are listed, want the local node and the honest one", n)
		}
		join(t, other, g)
		sees(t, g, other)
		sees(t, other, g)
	})
}

// A node that claims to be a member is listed only with a valid signature.
func TestForgedNode(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		k := keys.First("c")
		k.Required = true
		store := new(keys.Store)
		if err := store.Update(func(keys.Keys) (keys.Keys, error) { return k, nil }); err != nil {
			t.Fatal(err)
		}
		g := startNode(t, h, "a", func(c *Callbacks) {
			c.Keys = store
			c.Describe = func() Meta { return Meta{ID: "a", Name: "a", Incarnation: 1, Cluster: "c"} }
		})
		announce := func(id string, k keys.Keys) aliveNode {
			n := announcement(t, id)
			raw, err := Meta{ID: id, Incarnation: 1, Name: id, Cluster: "c"}.encode()
			if err != nil {
				t.Fatal(err)
			}
			n.Meta = seal(raw,
				k.Sign(signed(n.Node, netip.AddrPortFrom(netip.AddrFrom4([4]byte(n.Addr)), n.Port), raw)...))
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
				t.Errorf("the %s node is listed", id)
			}
		}
	})
}

// One implausible node in another replica's list does not cause the whole list to be rejected.
func TestListWithABadNode(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		g := startNode(t, h, "a", nil)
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
		fat.Name = "fat-1"
		fat.Meta = append(bytes.Replace(state.Meta, []byte("good"), []byte("fat"), 2), make([]byte, maxMeta)...)
		for i := range maxMeta {
			fat.Meta[len(fat.Meta)-1-i] = ' '
		}
		ghost.Name = "ghost"
		ghost.Addr = []byte{1}
		ghost.Vsn = make([]uint8, 6)
		loud.Name = "a-1"
		loud.Incarnation = math.MaxUint32
		list := message(t, pushPullMsg, stateHeader{Nodes: 4, Join: true}, ghost, fat, state, loud)
		for _, sent := range [][]byte{list, deflated(t, list, 0)} {
			if response := sendStream(t, g, sent); len(response) == 0 {
				t.Error("no response")
			}
		}
		eventually.True(t, eventually.Soon, "the good one is listed", func() error {
			if _, known := g.members.Get("good"); !known {
				return fmt.Errorf("nodes: %v", g.list.Members())
			}
			return nil
		})
		if n := len(g.list.Members()); n != 2 {
			t.Errorf("%d nodes are listed, want the local node and the valid one", n)
		}
	})
}

// Whatever size a message claims or inflates to, memory is allocated for at most a few hundred
// nodes. This test runs on real sockets.
func TestLongMessages(t *testing.T) {
	var h host.Host
	g, other := startNode(t, h, "a", nil), startNode(t, h, "b", nil)
	many := message(t, pushPullMsg, stateHeader{Nodes: 1 << 20})
	long := message(t, pushPullMsg, stateHeader{Nodes: 1}, nodeState{Name: strings.Repeat("x", 32<<20)})
	user := message(t, userMsg, struct{ UserMsgLen int }{20 << 20})
	for name, sent := range map[string][]byte{
		"many nodes":             many,
		"many nodes, compressed": deflated(t, many, 0),
		"40 MB of zeros":         deflated(t, []byte{pushPullMsg}, 40<<20),
		"a long name":            deflated(t, long, 0),
		"a user message":         user,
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
	eventually.True(t, eventually.Soon, "packets pass too", func() error {
		if !g.Responds("b") {
			return errors.New("no response to a ping")
		}
		return nil
	})
}

// listed returns the number of nodes in memberlist's list, including dead ones.
func listed(t testing.TB, g *Gossip) int {
	t.Helper()
	response, err := readStream(bytes.NewReader(sendStream(t, g, message(t, pushPullMsg, stateHeader{}))), time.Now())
	var header stateHeader
	if err == nil {
		_, err = io.CopyN(io.Discard, response, 1)
	}
	if err == nil {
		err = codec.NewDecoder(response, new(codec.MsgpackHandle)).Decode(&header)
	}
	if err != nil {
		t.Fatal(err)
	}
	return header.Nodes
}

// Invented nodes cannot overfill the list, and the cluster's servers still get in.
func TestInventedNodes(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		g := startNode(t, h, "a", func(c *Callbacks) {
			c.Servers = func() map[string]bool { return map[string]bool{"a": true, "b": true} }
		})
		invent := func(i int) aliveNode { return announcement(t, fmt.Sprint("invented", i)) }
		for i := range 1000 {
			sendPackets(t, g, message(t, aliveMsg, invent(i)))
			time.Sleep(simnet.BaseDelay)
		}
		eventually.True(t, eventually.Soon, "the list is full", func() error {
			if n := g.list.NumMembers(); n < 1+maxNonServers {
				return fmt.Errorf("%d nodes", n)
			}
			return nil
		})
		b := startNode(t, h, "b", nil)
		join(t, b, g)
		sees(t, g, b)
		if n := g.list.NumMembers(); n > 2+maxNonServers {
			t.Errorf("%d nodes are alive", n)
		}
		// memberlist keeps listing nodes for a while after they die.
		for i := range 3000 {
			n := invent(i)
			sendPackets(t, g, message(t, aliveMsg, n), message(t, deadMsg, accusation{1, n.Node, "x"}))
			// In a burst, memberlist would handle all the alive messages first.
			time.Sleep(simnet.BaseDelay)
		}
		eventually.True(t, eventually.Soon, "more nodes are listed", func() error {
			if n := listed(t, g); n <= 2+maxNonServers || n > 2+maxRecent {
				return fmt.Errorf("%d nodes", n)
			}
			return nil
		})
	})
}

// A replica can refute false claims about itself, up to the highest accepted incarnation.
func TestRefutation(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		a, b := startNode(t, h, "a", nil), startNode(t, h, "b", nil)
		join(t, b, a)
		sees(t, a, b)
		sees(t, b, a)
		for _, incarnation := range []uint32{math.MaxUint32, newestIncarnation(time.Now())} {
			wrong := announcement(t, "a")
			wrong.Incarnation = incarnation
			wrong.Port = uint16(a.Port)
			wrong.Meta = []byte(strings.Replace(string(wrong.Meta), `"n":"a"`, `"n":"evil"`, 1))
			sendPackets(t, b, message(t, aliveMsg, wrong),
				message(t, suspectMsg, accusation{incarnation, "a-1", "b-1"}))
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
				// Join as KeepJoining would.
				_, _ = a.list.Join([]string{b.Address})
				if m, _ := b.members.Get("a"); !m.Alive || m.Name != "a" {
					return fmt.Errorf("it sees %+v", m)
				}
				return nil
			})
		}
	})
}

// Idle connections use a bounded number of goroutines, and do not lock other replicas out for long.
func TestSilentConnections(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		g, other := startNode(t, h, "a", nil), startNode(t, h, "b", nil)
		before := runtime.NumGoroutine()
		for range 5 * maxStreamsFrom {
			c, err := g.host.DialContext(t.Context(), "tcp", g.Address)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
		}
		if n := runtime.NumGoroutine() - before; n > maxStreamsFrom+8 {
			t.Errorf("%d goroutines for silent connections", n)
		}
		eventually.True(t, 4*seedTimeout, "another replica gets in", func() error {
			_, err := other.list.Join([]string{g.Address})
			return err
		})
		sees(t, g, other)
	})
}

// The guard passes everything that the real library sends, including full-size packets, with or
// without compression, encryption and a label.
func TestMessagesOfReplicasPass(t *testing.T) {
	for name, alter := range map[string]func(*memberlist.Config){
		"by default":     func(*memberlist.Config) {},
		"not compressed": func(mc *memberlist.Config) { mc.EnableCompression = false },
		"encrypted": func(mc *memberlist.Config) {
			mc.EnableCompression = false
			mc.SecretKey = make([]byte, 32)
			mc.Label = strings.Repeat("l", 32)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, h host.Host) {
				var log output.Text
				var lists []*memberlist.Memberlist
				for i := range 12 {
					m := Meta{ID: fmt.Sprint(i), Name: strings.Repeat("n", 400), Incarnation: 1}
					mc := memberlist.DefaultLANConfig()
					mc.Name = nodeName(m)
					mc.BindAddr = "127.0.0.1"
					mc.BindPort = 0
					mc.AdvertiseAddr = "127.0.0.1"
					mc.LogOutput = io.Discard
					mc.Delegate = &Gossip{callbacks: Callbacks{Describe: func() Meta { return m }}}
					alter(mc)
					if _, err := listen(h, mc, func(string) bool { return false }, log.Logger()); err != nil {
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
				if dropped := log.String(); dropped != "" {
					t.Errorf("the guard dropped something: %s", dropped)
				}
			})
		})
	}
}

// failingListener fails a number of times, and is closed after that.
type failingListener struct {
	net.Listener
	left int
}

func (l *failingListener) Accept() (net.Conn, error) {
	if l.left--; l.left < 0 {
		return nil, net.ErrClosed
	}
	return nil, errors.New("too many open files")
}

func TestFailedAcceptsAreRetriedAndLoggedOnce(t *testing.T) {
	var out strings.Builder
	l := &failingListener{left: 3}
	g := &guard{sockets: sockets{tcp: l}, log: slog.New(slog.NewTextHandler(&out, nil))}
	g.acceptStreams()
	if l.left >= 0 || strings.Count(out.String(), "too many open files") != 1 {
		t.Errorf("%d failures were not met, and the log is %q", l.left+1, out.String())
	}
}
