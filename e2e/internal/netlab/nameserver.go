package netlab

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
)

// NameFault determines how a NameServer responds to queries.
type NameFault int32

const (
	// NamesRight resolves every node.
	NamesRight NameFault = iota
	// NamesSilent does not respond.
	NamesSilent
	// NamesUnknown returns NXDOMAIN.
	NamesUnknown
	// NamesSwapped returns another node's address.
	NamesSwapped
)

// NameServer is a DNS server that resolves node names. The nodes' programs use no other DNS server.
type NameServer struct {
	lab    *Lab
	socket net.PacketConn
	fault  atomic.Int32
}

// ServeNames starts a DNS server for the programs started from now on. The server stops when the
// lab is closed.
func (l *Lab) ServeNames() (*NameServer, error) {
	s := &NameServer{lab: l}
	var err error
	inside := inNamespace(l.hub, func() { s.socket, err = net.ListenPacket("udp4", hubAddress+":53") })
	if err = errors.Join(inside, err); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nameServer = s
	// The goroutine exits when the socket is closed.
	go s.serve()
	return s, l.useNames()
}

// useNames points the nodes' resolv.conf at the lab's DNS server. Programs on the bridge get a
// hosts file instead, so DNS faults do not affect them. The caller must hold l.mu.
func (l *Lab) useNames() (err error) {
	hosts := "127.0.0.1 localhost\n"
	for _, n := range l.nodes {
		hosts += n.IP + " " + n.Name + "\n"
		err = errors.Join(err, n.etcFile("resolv.conf", "nameserver "+hubAddress+"\n"))
	}
	return errors.Join(err, (&Node{namespace: l.hub}).etcFile("hosts", hosts))
}

// SetFault changes how the server responds from now on.
func (s *NameServer) SetFault(f NameFault) { s.fault.Store(int32(f)) }

func (s *NameServer) serve() {
	question := make([]byte, 512)
	for {
		n, from, err := s.socket.ReadFrom(question)
		if err != nil {
			return
		}
		if fault := NameFault(s.fault.Load()); fault != NamesSilent {
			if response := s.respond(question[:n], fault); response != nil {
				_, _ = s.socket.WriteTo(response, from)
			}
		}
	}
}

// respond returns the response to a query with one question (RFC 1035, section 4), or nil if the
// query is malformed.
func (s *NameServer) respond(message []byte, fault NameFault) []byte {
	const header, address, internet, noSuchName = 12, 1, 1, 3
	var labels []string
	at := header
	for at < len(message) && message[at] > 0 {
		end := at + 1 + int(message[at])
		if end >= len(message) {
			return nil
		}
		labels, at = append(labels, string(message[at+1:end])), end
	}
	// The question ends with the name's terminator, the type and the class.
	end := at + 5
	if end > len(message) {
		return nil
	}
	ip, known := s.addressOf(strings.Join(labels, "."), fault)
	responses, code := uint16(0), uint16(0)
	if !known {
		code = noSuchName
	} else if binary.BigEndian.Uint16(message[at+1:]) == address {
		responses = 1
	}
	out := append([]byte(nil), message[:2]...)
	for _, field := range []uint16{0x8180 | code, 1, responses, 0, 0} {
		out = binary.BigEndian.AppendUint16(out, field)
	}
	out = append(out, message[header:end]...)
	if responses > 0 {
		// This is one A record with a TTL of one second.
		for _, field := range []uint16{0xc000 | header, address, internet, 0, 1, 4} {
			out = binary.BigEndian.AppendUint16(out, field)
		}
		out = append(out, ip.AsSlice()...)
	}
	return out
}

// addressOf returns the address that the server reports for the named node. That is the node's peer
// address, unless the given fault changes the response.
func (s *NameServer) addressOf(name string, fault NameFault) (ip netip.Addr, known bool) {
	s.lab.mu.Lock()
	defer s.lab.mu.Unlock()
	for i, n := range s.lab.nodes {
		if n.Name != name || fault == NamesUnknown {
			continue
		}
		if fault == NamesSwapped {
			n = s.lab.nodes[(i+1)%len(s.lab.nodes)]
		}
		return netip.MustParseAddr(n.PeerIP()), true
	}
	return ip, false
}

// etcFile replaces a file in /etc for the programs started from now on.
func (n *Node) etcFile(name, content string) error {
	dir := filepath.Join(etc, n.namespace)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644)
}
