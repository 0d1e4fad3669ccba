// Package ports gives tests ports that no other test has used. The system would reuse ports at
// once, and then replicas of different tests could find each other.
package ports

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
)

// given counts the ports that were tried.
var given atomic.Uint32

// take returns the first of n ports in a row. They lie below those that Linux gives to connections,
// and elsewhere for each process.
func take(n uint32) uint32 {
	return 10000 + (uint32(os.Getpid())*1009+given.Add(n)-n)%20000
}

func listen(port uint32) (net.Listener, error) {
	return net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
}

// Listen listens on a TCP port of this machine that no test of this process has used.
func Listen() net.Listener {
	for {
		if l, err := listen(take(1)); err == nil {
			return l
		}
	}
}

// Pair listens for a replica on its cluster port, and returns the address (host:port) for its
// gossip. That is the next port, as with default settings: replicas guess one from the other.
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
