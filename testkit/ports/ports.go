// Package ports hands out loopback ports that a test can release and still rely on, to listen there
// again or to find nobody there. A port that the kernel chose for ":0" is not safe for that, because
// the kernel may give it to any process as soon as it is closed.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The ports come from [subprocess.FreeAddresses], so test binaries that run at the same time get
// different ones. Every function panics if no port is left.
package ports

import (
	"net"
	"net/netip"

	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

func take(n int) []string {
	addresses, err := subprocess.FreeAddresses(n)
	if err != nil {
		panic(err) //nolint:forbidigo // Only tests use this package, and none can go on without a port.
	}
	return addresses
}

// Free returns a loopback address where nothing listens on TCP or UDP, and that no other test gets.
func Free() string { return take(1)[0] }

// Listen listens on a loopback TCP port that no other test gets, even after the listener is closed.
func Listen() net.Listener {
	for {
		if l, err := net.Listen("tcp", Free()); err == nil {
			return l
		}
	}
}

// Pair returns a listener for a replica's cluster port and a free address for gossip. The gossip
// port is the cluster port plus one, as it is by default, because replicas derive one port from the
// other.
func Pair() (cluster net.Listener, gossip string) {
	for {
		pair := take(2)
		if netip.MustParseAddrPort(pair[0]).Port()+1 != netip.MustParseAddrPort(pair[1]).Port() {
			continue
		}
		if l, err := net.Listen("tcp", pair[0]); err == nil {
			return l, pair[1]
		}
	}
}
