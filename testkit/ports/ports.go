// Package ports hands out loopback ports without reusing them. The kernel reuses ports immediately,
// which would let replicas of different tests find each other.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package ports

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
)

// The counter named given holds the number of ports that have been tried so far.
var given atomic.Uint32

// take returns the first of n consecutive ports. The ports lie below Linux's ephemeral range, at an
// offset that depends on the process ID.
func take(n uint32) uint32 {
	return 10000 + (uint32(os.Getpid())*1009+given.Add(n)-n)%20000
}

func listen(port uint32) (net.Listener, error) {
	return net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
}

// Listen listens on a loopback TCP port that no test in this process has used.
func Listen() net.Listener {
	for {
		if l, err := listen(take(1)); err == nil {
			return l
		}
	}
}

// Pair returns a listener for a replica's cluster port and a free address for gossip. The gossip
// port is the cluster port plus one, as it is by default, because replicas derive one port from the
// other.
func Pair() (cluster net.Listener, gossip string) {
	for {
		port := take(2)
		cluster, err := listen(port)
		if err != nil {
			continue
		}
		if next, err := listen(port + 1); err == nil {
			_ = next.Close()
			return cluster, next.Addr().String()
		}
		_ = cluster.Close()
	}
}
