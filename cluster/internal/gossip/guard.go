package gossip

import (
	"errors"
	"io"
	"log/slog"
	"math"
	"net"
	"strings"
	"sync"
	"time"

	metrics "github.com/hashicorp/go-metrics"
	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

const (
	// maxStreams and maxStreamsFrom bound the concurrent inbound TCP connections, in total and per
	// IP address. A connection normally lasts milliseconds, and memberlist closes it after at most
	// 4 s.
	maxStreams     = 64
	maxStreamsFrom = 16
	// acceptRetryDelay is the pause after Accept fails, for example for lack of file descriptors.
	acceptRetryDelay = 50 * time.Millisecond
)

// guard is memberlist's transport. It passes on only what a replica could have sent. Without
// the guard, a 30-byte message could make memberlist allocate 100 MB.
type guard struct {
	sockets
	packets chan *memberlist.Packet
	streams chan net.Conn

	gate *gate.Gate
	log  *slog.Logger
	// rejections rate-limits the log messages about each source address.
	rejections logging.Repeats
	shuns      func(node string) bool

	// stopping is closed when the guard stops passing on traffic.
	stopping chan struct{}
	shutdown sync.Once
	running  sync.WaitGroup
}

// listen opens a guard on mc's bind address and installs it as mc.Transport. If the port is 0,
// listen stores the chosen port in mc. The caller must shut down either the guard or memberlist.
func listen(h host.Host, mc *memberlist.Config, shuns func(node string) bool, log *slog.Logger) (*guard, error) {
	inner, err := openSockets(h, mc.BindAddr, mc.BindPort)
	// The port was chosen because it is free for TCP, but it may be in use for UDP. In that case,
	// try again.
	for range 9 {
		if err == nil || mc.BindPort != 0 {
			break
		}
		inner, err = openSockets(h, mc.BindAddr, mc.BindPort)
	}
	if err != nil {
		return nil, err
	}
	if mc.BindPort == 0 {
		mc.BindPort = inner.port()
		mc.AdvertisePort = mc.BindPort
	}
	g := &guard{
		sockets: inner,
		packets: make(chan *memberlist.Packet),
		streams: make(chan net.Conn),
		log:     log,
		shuns:   shuns,
		gate: gate.New(gate.Config{
			Name:          "gossip",
			Max:           maxStreams,
			MaxPerAddress: maxStreamsFrom,
			Logger:        log,
		}),
		stopping: make(chan struct{}),
	}
	g.running.Go(g.acceptStreams)
	g.running.Go(g.readPackets)
	mc.Transport = g
	return g, nil
}

// acceptStreams passes on connections until Shutdown.
func (g *guard) acceptStreams() {
	for {
		c, err := g.tcp.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			if left, ok := g.rejections.Pass(time.Now(), "accept"); ok {
				g.log.Warn("gossip: accept failed, retrying", "error", err, "left_out", left)
			}
			time.Sleep(acceptRetryDelay)
			continue
		}
		if admitted, ok := g.gate.Admit(c); ok {
			select {
			case g.streams <- &stream{Conn: admitted, guard: g}:
			case <-g.stopping:
				_ = admitted.Close()
			}
		}
	}
}

// readPackets passes on packets until Shutdown. Any other error concerns only one packet.
func (g *guard) readPackets() {
	buf := make([]byte, math.MaxUint16)
	for {
		n, from, err := g.udp.ReadFrom(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			metrics.IncrCounter([]string{"memberlist", "udp", "received"}, float32(n))
			g.pass(&memberlist.Packet{Buf: buf[:n], From: from, Timestamp: time.Now()})
		}
	}
}

// pass splits a packet into its messages, and passes on each valid one as a packet of its own.
func (g *guard) pass(p *memberlist.Packet) {
	if len(p.Buf) > maxPacket {
		g.reject("packet", p.From, "message is too large")
		return
	}
	message, label, err := memberlist.RemoveLabelHeaderFromPacket(p.Buf)
	if err != nil {
		g.reject("packet", p.From, err.Error())
		return
	}
	parts, err := splitPacket(message, time.Now())
	if err != nil {
		g.reject("packet", p.From, err.Error())
	}
	for _, part := range parts {
		// Copy the message, because the next packet is read into the same buffer.
		b, err := memberlist.AddLabelHeaderToPacket(append([]byte(nil), part...), label)
		if err != nil {
			return
		}
		select {
		case g.packets <- &memberlist.Packet{Buf: b, From: p.From, Timestamp: p.Timestamp}:
		case <-g.stopping:
			return
		}
	}
}

// reject logs that a packet or connection was dropped, at most once per minute for each source.
func (g *guard) reject(what string, from net.Addr, reason string) {
	if skipped, ok := g.rejections.Pass(time.Now(), gate.AddressOf(from).String()); ok {
		g.log.Warn("gossip: ignored a "+what, "from", from.String(), "reason", reason, "left_out", skipped)
	}
}

// PacketCh implements memberlist.Transport.
func (g *guard) PacketCh() <-chan *memberlist.Packet { return g.packets }

// StreamCh implements memberlist.Transport.
func (g *guard) StreamCh() <-chan net.Conn { return g.streams }

// WriteToAddress implements memberlist.NodeAwareTransport. It drops packets to nodes of other
// clusters.
func (g *guard) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if g.shuns(a.Name) {
		return time.Now(), nil
	}
	return g.WriteTo(b, a.Addr)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport. Responses are checked like inbound
// streams.
func (g *guard) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if g.shuns(a.Name) {
		return nil, errors.New("the node belongs to another cluster")
	}
	c, err := g.DialTimeout(a.Addr, timeout)
	if err != nil {
		return nil, err
	}
	return &stream{Conn: c, guard: g}, nil
}

// Shutdown implements memberlist.Transport.
func (g *guard) Shutdown() (err error) {
	g.shutdown.Do(func() {
		close(g.stopping)
		err = errors.Join(g.tcp.Close(), g.udp.Close())
	})
	g.running.Wait()
	return err
}

// stream is a TCP connection whose input is filtered by readStream.
type stream struct {
	net.Conn
	guard *guard
	// in is the filtered input. It is nil until the first byte has arrived.
	in io.Reader
}

// Read implements net.Conn. memberlist has already set a deadline.
func (s *stream) Read(p []byte) (int, error) {
	if s.in == nil {
		var first [1]byte
		if n, err := s.Conn.Read(first[:]); n == 0 {
			// The peer sent nothing, which is typical of a port scan.
			return 0, err
		}
		in, err := readStream(io.MultiReader(strings.NewReader(string(first[:])), s.Conn), time.Now())
		// This may just be a replica that is diagnosing its join addresses; see Callbacks.Diagnose.
		if errors.Is(err, errForeign) {
			s.guard.log.Debug("gossip: ignored a connection", "from", s.RemoteAddr().String(), "reason", err)
			in = strings.NewReader("")
		} else if err != nil {
			s.guard.reject("connection", s.RemoteAddr(), err.Error())
			// On EOF, memberlist closes the connection without logging.
			in = strings.NewReader("")
		}
		s.in = in
	}
	return s.in.Read(p)
}
