package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// receiveBuffer is the size that the UDP socket's buffer should have, so that a burst of gossip fits.
const receiveBuffer = 2 << 20

// sockets are the TCP and the UDP port of gossip. They take the place of memberlist's NetTransport,
// which could not run on a simulated host.
type sockets struct {
	host host.Host
	tcp  net.Listener
	udp  net.PacketConn
}

// openSockets listens for TCP and UDP on the same port. Port 0 picks one that is free for TCP.
func openSockets(h host.Host, ip string, port int) (s sockets, err error) {
	s.host = h
	if s.tcp, err = h.Listen("tcp", net.JoinHostPort(ip, strconv.Itoa(port))); err != nil {
		return s, err
	}
	if s.udp, err = h.ListenPacket("udp", net.JoinHostPort(ip, strconv.Itoa(s.port()))); err != nil {
		return s, errors.Join(err, s.tcp.Close())
	}
	udp, isReal := s.udp.(*net.UDPConn)
	for size := receiveBuffer; isReal && size > 0 && udp.SetReadBuffer(size) != nil; {
		size /= 2
	}
	return s, nil
}

func (s sockets) port() int { return s.tcp.Addr().(*net.TCPAddr).Port }

// FinalAdvertiseAddr implements memberlist.Transport. ip must not be empty; Start always configures
// one.
func (sockets) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	parsed, err := netip.ParseAddr(ip)
	return parsed.Unmap().AsSlice(), port, err
}

// WriteTo implements memberlist.Transport.
func (s sockets) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := netip.ParseAddrPort(address)
	if err == nil {
		_, err = s.udp.WriteTo(b, net.UDPAddrFromAddrPort(to))
	}
	return time.Now(), err
}

// DialTimeout implements memberlist.Transport.
func (s sockets) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.host.DialContext(ctx, "tcp", address)
}
