package gossip

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// mute is a guard that sends nothing, because fuzzed messages may name any address.
type mute struct{ *guard }

// WriteToAddress implements memberlist.NodeAwareTransport.
func (mute) WriteToAddress([]byte, memberlist.Address) (time.Time, error) { return time.Now(), nil }

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (mute) DialAddressTimeout(memberlist.Address, time.Duration) (net.Conn, error) {
	return nil, os.ErrDeadlineExceeded
}

// replayConn is a connection with fixed input. It ignores writes, and signals when it is closed.
type replayConn struct {
	net.Conn
	in     io.Reader
	closed chan struct{}
}

// Read implements net.Conn.
func (r replayConn) Read(p []byte) (int, error) { return r.in.Read(p) }

// Write implements net.Conn.
func (r replayConn) Write(p []byte) (int, error) { return len(p), nil }

// Close implements net.Conn.
func (r replayConn) Close() error {
	r.closed <- struct{}{}
	return nil
}

// FuzzMessages feeds a running memberlist with packets and streams, in each of its encodings. No
// input may crash it, overfill its list, or change what it announces.
func FuzzMessages(f *testing.F) {
	n := announcement(f, "b")
	ping := message(f, pingMsg, struct{ SeqNo uint32 }{1})
	for _, seed := range [][]byte{
		ping, message(f, aliveMsg, n), message(f, suspectMsg, accusation{9, "a-1", "b-1"}),
		message(f, deadMsg, accusation{9, "b-1", "b-1"}),
		message(f, pushPullMsg, stateHeader{Nodes: 1}, nodeState{
			Name: n.Node,
			Addr: n.Addr,
			Port: 9,
			Meta: n.Meta,
			Vsn:  n.Vsn,
		}),
		message(f, encryptMsg, 1), message(f, ackMsg, 1), compound(ping, ping), {labelMsg, 1, 'l', pingMsg},
	} {
		f.Add(seed)
	}
	g := &Gossip{
		members: NewMembers(),
		log:     slog.New(slog.DiscardHandler),
		name:    "a-1",
		wake:    make(chan struct{}, 1),
		callbacks: Callbacks{
			Describe: func() Meta { return Meta{ID: "a", Name: "a", Incarnation: 1} },
			Learn:    func(Member) {},
		},
	}
	mc := memberlist.DefaultLANConfig()
	mc.Name = g.name
	mc.BindAddr = "127.0.0.1"
	mc.BindPort = 0
	mc.AdvertiseAddr = "127.0.0.1"
	mc.LogOutput = io.Discard
	mc.Delegate = g
	mc.Events = g
	mc.Alive = g
	mc.TCPTimeout = time.Second
	transport, err := listen(host.Host{}, mc, func(string) bool { return false }, g.log)
	if err != nil {
		f.Fatal(err)
	}
	mc.Transport = mute{transport}
	if g.list, err = memberlist.Create(mc); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = g.list.Shutdown() })
	f.Fuzz(func(t *testing.T, data []byte) {
		packed := deflated(t, data, 0)
		for _, b := range [][]byte{data, packed, withCRC(packed), compound(data[:min(len(data), 1<<15)], ping),
			append([]byte{labelMsg, 1, 'l'}, data...)} {
			transport.pass(&memberlist.Packet{
				Buf:       b,
				From:      &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)},
				Timestamp: time.Now(),
			})
			c := replayConn{in: bytes.NewReader(b), closed: make(chan struct{}, 1)}
			c.Conn, _ = net.Pipe()
			transport.streams <- &stream{Conn: c, guard: transport}
			<-c.closed
		}
		if n := g.list.NumMembers(); n > 1+maxNonServers {
			t.Errorf("%d nodes are listed", n)
		}
		if m, err := decodeMeta(g.list.LocalNode().Meta); err != nil || m.Name != "a" {
			t.Errorf("announced metadata = %+v, %v; want name a", m, err)
		}
	})
}
