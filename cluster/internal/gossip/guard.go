package gossip

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

const (
	// maxStreams and maxStreamsFrom bound the incoming TCP connections at the same time, in all and
	// from one IP address. A connection takes milliseconds, unless the client is slow. memberlist
	// ends it 4 s after its beginning at the latest.
	maxStreams     = 64
	maxStreamsFrom = 16
)

// guard is the transport of memberlist. It hands on only what a replica may have sent. Without it, 30 bytes could make
// memberlist reserve 100 MB.
type guard struct {
	transport
	packets chan *memberlist.Packet
	streams chan net.Conn

	gate    *gate.Gate
	log     *slog.Logger
	refused logging.Repeats        // lines about what came from an address
	shuns   func(node string) bool // see Gossip.shuns

	ending   chan struct{} // closed when nothing is handed on any more
	ended    chan struct{} // closed when nothing comes in any more
	shutdown sync.Once
	running  sync.WaitGroup
}

// listen starts to listen at the address of mc, and makes the guard its transport. With port 0 it sets the port that it
// has found. The caller must call Shutdown, or that of memberlist.
func listen(h host.Host, mc *memberlist.Config, shuns func(node string) bool, log *slog.Logger) (*guard, error) {
	inner, err := newTransport(h, mc)
	for range 9 { // the port that was free for TCP may be taken for UDP
		if err == nil || mc.BindPort != 0 {
			break
		}
		inner, err = newTransport(h, mc)
	}
	if err != nil {
		return nil, err
	}
	if mc.BindPort == 0 {
		mc.BindPort = inner.GetAutoBindPort()
		mc.AdvertisePort = mc.BindPort
	}
	g := &guard{
		transport: inner,
		packets:   make(chan *memberlist.Packet),
		streams:   make(chan net.Conn),
		log:       log,
		shuns:     shuns,
		gate: gate.New(gate.Config{
			Name:          "gossip",
			Max:           maxStreams,
			MaxPerAddress: maxStreamsFrom,
			Logger:        log,
		}),
		refused: logging.Repeats{Every: logging.RepeatEvery},
		ending:  make(chan struct{}),
		ended:   make(chan struct{}),
	}
	g.running.Go(g.run)
	mc.Transport = g
	return g, nil
}

// run hands on packets and connections until Shutdown.
func (g *guard) run() {
	for {
		select {
		case <-g.ended:
			return
		case p := <-g.transport.PacketCh():
			g.pass(p)
		case c := <-g.transport.StreamCh():
			admitted, ok := g.gate.Admit(c)
			if !ok {
				continue
			}
			s := &stream{Conn: admitted, guard: g}
			select {
			case g.streams <- s:
			case <-g.ending:
				_ = s.Close()
			}
		}
	}
}

// pass hands on the messages in a packet, each in a packet of its own.
func (g *guard) pass(p *memberlist.Packet) {
	if len(p.Buf) > maxPacket {
		g.refuse("packet", p.From, "it is longer than any that a replica sends")
		return
	}
	message, label, err := memberlist.RemoveLabelHeaderFromPacket(p.Buf)
	if err != nil {
		g.refuse("packet", p.From, err.Error())
		return
	}
	parts, err := splitPacket(message, time.Now())
	if err != nil {
		g.refuse("packet", p.From, err.Error())
	}
	for _, part := range parts {
		// A copy, because the buffer of each packet has 64 KiB, and memberlist may keep 2,048 packets.
		b, err := memberlist.AddLabelHeaderToPacket(append([]byte(nil), part...), label)
		if err != nil {
			return
		}
		select {
		case g.packets <- &memberlist.Packet{Buf: b, From: p.From, Timestamp: p.Timestamp}:
		case <-g.ending:
			return
		}
	}
}

// refuse logs that something was not handed on to memberlist, once a minute for each address.
func (g *guard) refuse(what string, from net.Addr, reason string) {
	if skipped, ok := g.refused.Pass(time.Now(), gate.AddressOf(from).String()); ok {
		g.log.Warn("gossip: ignored a "+what, "from", from.String(), "reason", reason, "left_out", skipped)
	}
}

// PacketCh implements memberlist.Transport.
func (g *guard) PacketCh() <-chan *memberlist.Packet { return g.packets }

// StreamCh implements memberlist.Transport.
func (g *guard) StreamCh() <-chan net.Conn { return g.streams }

// WriteToAddress implements memberlist.NodeAwareTransport. It drops packets to shunned nodes.
func (g *guard) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if g.shuns(a.Name) {
		return time.Now(), nil
	}
	return g.transport.WriteToAddress(b, a)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport. What the other end answers is checked too.
func (g *guard) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if g.shuns(a.Name) {
		return nil, errors.New("the node belongs to another cluster")
	}
	c, err := g.transport.DialAddressTimeout(a, timeout)
	if err != nil {
		return nil, err
	}
	return &stream{Conn: c, guard: g}, nil
}

// Shutdown implements memberlist.Transport.
func (g *guard) Shutdown() (err error) {
	g.shutdown.Do(func() {
		close(g.ending)
		err = g.transport.Shutdown() // waits until run has taken what has come in
		close(g.ended)
	})
	g.running.Wait()
	return err
}

// stream is a TCP connection from which memberlist reads only what readStream returns.
type stream struct {
	net.Conn
	guard *guard
	in    io.Reader // nil until something was received
}

// Read implements net.Conn. memberlist has set a deadline before.
func (s *stream) Read(p []byte) (int, error) {
	if s.in == nil {
		var first [1]byte
		if n, err := s.Conn.Read(first[:]); n == 0 {
			return 0, err // as of a port scan
		}
		in, err := readStream(io.MultiReader(strings.NewReader(string(first[:])), s.Conn), time.Now())
		if errors.Is(err, errForeign) { // such as a replica that looks for this port, see Callbacks.Diagnose
			s.guard.log.Debug("gossip: ignored a connection", "from", s.RemoteAddr().String(), "reason", err)
			in = strings.NewReader("")
		} else if err != nil {
			s.guard.refuse("connection", s.RemoteAddr(), err.Error())
			in = strings.NewReader("") // memberlist then closes the connection, and logs nothing
		}
		s.in = in
	}
	return s.in.Read(p)
}
