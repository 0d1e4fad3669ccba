package simnet

import (
	"hash/crc32"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Network is a set of machines and the links between them.
type Network struct {
	// mu guards the whole network, including its machines, processes and sockets. It is never held across a wait.
	mu       sync.Mutex
	seed     uint64
	machines []*Machine
	owners   map[netip.Addr]*Machine
	names    map[string][]netip.Addr
	links    map[[2]*Machine]*link
	// normal is the state of a link that has no fault.
	normal Link

	events    eventHeap
	scheduled uint64
	timer     *time.Timer
	// running is true while runEvents is executing. runEvents arms the timer itself before it
	// returns.
	running bool
}

// New returns an empty network. The seed drives packet loss and jitter. A test that uses a synctest bubble must
// call New inside the bubble.
func New(seed uint64) *Network {
	return &Network{
		seed:   seed,
		owners: make(map[netip.Addr]*Machine),
		names:  make(map[string][]netip.Addr),
		links:  make(map[[2]*Machine]*link),
	}
}

const (
	// BaseDelay is the one-way latency of a perfect link. It is not zero, so that a loop of requests lets virtual time
	// advance.
	BaseDelay = 100 * time.Microsecond

	// frameSize is the size of the largest IP packet that a machine sends.
	frameSize = 1500
	tcpHeader = 40
	udpHeader = 28
)

// Link describes the path from one machine to another, in that direction only. The zero value is a perfect link.
type Link struct {
	// Delay is added to the latency of every packet.
	Delay time.Duration
	// Jitter is the upper bound of a further, random delay. It reorders datagrams.
	Jitter time.Duration
	// Loss is the probability that a packet is dropped. On a stream, a dropped packet appears as a
	// delay.
	Loss float64
	// Bandwidth is in bytes per second, shared by all traffic on the link. Zero means unlimited.
	Bandwidth int
	// MTU is the size of the largest IP packet that the link carries. Larger packets are silently dropped, as in a
	// path MTU black hole. Machines send packets of up to 1500 bytes. Zero means no limit.
	MTU int
	// Down drops every packet.
	Down bool
	// NoUDP drops every datagram.
	NoUDP bool
	// BlockedPorts drops the packets whose source or destination port is listed.
	BlockedPorts []uint16
	// FilteredPorts drops only the packets whose destination port is listed, as a stateful firewall does.
	FilteredPorts []uint16
	// RefusedPorts refuses new connections to the listed ports, as a firewall's reject rule does.
	RefusedPorts []uint16
	// Proxy delays single streams.
	Proxy Proxy
}

// Proxy describes a proxy, such as a sidecar, that sometimes stalls one stream while the others flow. It
// acknowledges the data at once and delivers it later, even if the sender has closed or reset the
// connection by then. The zero value delays nothing.
type Proxy struct {
	// Holds is the probability that a segment stalls its stream, if at least MinSize bytes are in flight.
	Holds   float64
	MinSize int
	// MaxDelay is the upper bound of a stall's random duration.
	MaxDelay time.Duration
}

// link is a Link and its transmit queue.
type link struct {
	Link
	// freeAt is when the link will have transmitted everything that is queued.
	freeAt time.Time
	// random belongs to this link, so that traffic on other links does not change its draws.
	random *rand.Rand
}

// link returns the link from one machine to another. The caller holds n.mu.
func (n *Network) link(from, to *Machine) *link {
	key := [2]*Machine{from, to}
	l := n.links[key]
	if l == nil {
		ends := crc32.ChecksumIEEE([]byte(from.name + " " + to.name))
		l = &link{random: rand.New(rand.NewPCG(n.seed, uint64(ends)))}
		if from != to {
			l.Link = n.normal
		}
		n.links[key] = l
	}
	return l
}

// SetLink sets the links between two machines in both directions.
func (n *Network) SetLink(a, b *Machine, l Link) {
	n.SetOneWay(a, b, l)
	n.SetOneWay(b, a, l)
}

// SetOneWay sets the link from one machine to another, and leaves the opposite direction alone.
func (n *Network) SetOneWay(from, to *Machine, l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link(from, to).Link = l
}

// SetNormal sets every link to l. It also makes l the initial state of new links and the state that
// Heal restores.
func (n *Network) SetNormal(l Link) {
	n.mu.Lock()
	n.normal = l
	n.mu.Unlock()
	n.Heal()
}

// Partition takes down the links between the given machines and all other machines that exist now.
func (n *Network) Partition(side ...*Machine) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, inside := range side {
		for _, outside := range n.machines {
			if !slices.Contains(side, outside) {
				n.link(inside, outside).Down = true
				n.link(outside, inside).Down = true
			}
		}
	}
}

// Heal returns every link to its normal state. It does not change machines or DNS.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for ends, l := range n.links {
		if ends[0] != ends[1] {
			l.Link = n.normal
		}
	}
}

// ResetConnections immediately resets both ends of every stream between two machines, as a middlebox may.
func (n *Network) ResetConnections(a, b *Machine) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, ends := range [][2]*Machine{{a, b}, {b, a}} {
		for _, c := range ends[0].streams() {
			if c.peer.process.machine == ends[1] {
				c.fail(errReset)
			}
		}
	}
}

// Retransmitting reports whether a stream from one machine to another waits for a retransmission. It then sends no
// keepalive probes.
func (n *Network) Retransmitting(from, to *Machine) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(from.streams(), func(c *conn) bool { return c.peer.process.machine == to && c.stalled })
}

// HalfOpen reports whether a port of one machine has a stream that the other machine has forgotten, as after a power
// cut.
func (n *Network) HalfOpen(from *Machine, port uint16, to *Machine) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(from.streams(), func(c *conn) bool {
		return c.local.Port() == port && c.peer.process.machine == to && c.peer.err != nil
	})
}

// Clients returns the remote address of each stream on a machine's port that the server has not closed.
func (n *Network) Clients(server *Machine, port uint16) []netip.AddrPort {
	n.mu.Lock()
	defer n.mu.Unlock()
	var clients []netip.AddrPort
	for _, c := range server.streams() {
		if c.local.Port() == port && !c.released && c.err == nil {
			clients = append(clients, c.remote)
		}
	}
	return clients
}

// packet describes one IP packet, or a burst of packets that is delivered as a unit.
type packet struct {
	from, to netip.AddrPort
	// payload is the number of bytes above the TCP or UDP header.
	payload int
	udp     bool
}

func (p packet) size() int {
	if p.udp {
		return p.payload + udpHeader
	}
	return p.payload + tcpHeader
}

// reply returns an empty packet in the opposite direction.
func (p packet) reply() packet { return packet{from: p.to, to: p.from} }

// route returns the machine that a packet would reach and the link to it. The results are nil if a persistent
// condition, such as a link that is down, blocks the packet. Random loss is not considered. The caller holds
// n.mu.
func (n *Network) route(sender *Machine, p packet) (*Machine, *link) {
	receiver := n.owners[p.to.Addr()]
	if p.to.Addr().IsLoopback() {
		receiver = sender
	}
	if receiver == nil || receiver.off || sender.off {
		return nil, nil
	}
	l := n.link(sender, receiver)
	tooLarge := l.MTU > 0 && min(p.size(), frameSize) > l.MTU
	blocked := slices.Contains(l.BlockedPorts, p.to.Port()) || slices.Contains(l.BlockedPorts, p.from.Port()) ||
		slices.Contains(l.FilteredPorts, p.to.Port())
	if l.Down || tooLarge || blocked || (l.NoUDP && p.udp) {
		return nil, nil
	}
	return receiver, l
}

// transmit queues a packet on a link. It returns two times: when the packet's last byte leaves the
// sender, and when that byte arrives.
func (n *Network) transmit(l *link, p packet) (sent, arrival time.Time) {
	sent = time.Now()
	if l.Bandwidth > 0 {
		l.freeAt = later(l.freeAt, sent).Add(time.Duration(p.size()) * time.Second / time.Duration(l.Bandwidth))
		sent = l.freeAt
	}
	arrival = sent.Add(BaseDelay + l.Delay)
	if l.Jitter > 0 {
		arrival = arrival.Add(time.Duration(l.random.Int64N(int64(l.Jitter))))
	}
	return sent, arrival
}

// loses decides at random whether the link drops a packet.
func (l *link) loses() bool { return l.Loss > 0 && l.random.Float64() < l.Loss }

// send transmits a packet once, without retransmission. If the packet is not lost, onArrival is
// called with the receiving machine. The caller holds n.mu.
func (n *Network) send(sender *Machine, p packet, onArrival func(*Machine)) {
	receiver, l := n.route(sender, p)
	if receiver == nil || l.loses() {
		return
	}
	_, arrival := n.transmit(l, p)
	n.schedule(arrival, func() {
		if !receiver.off {
			onArrival(receiver)
		}
	})
}
