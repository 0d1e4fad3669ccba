package subprocess

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
)

// Ports lie below 32768, where Linux's ephemeral range begins. An outgoing connection therefore
// cannot take a port before its program starts, or while the program restarts.
const (
	firstPort  = 20000
	blockSize  = 50
	blockCount = 240
)

// allocator hands out ports from blocks that it has reserved. It reserves a block by listening on
// the block's first port for as long as the process lives. Test binaries that run at the same time
// thus never get the same port, even while the program that uses the port is stopped.
type allocator struct {
	mu        sync.Mutex
	nextBlock int
	reserved  []net.Listener

	// ports lists the usable ports of all reserved blocks. The field named next is an index into
	// this list.
	ports []int
	next  int
}

// The search starts at a block that depends on the PID, so that a test binary is unlikely to reuse
// the ports of the binary that ran just before it.
var ports = allocator{nextBlock: os.Getpid() % blockCount}

// FreeAddresses returns n loopback addresses whose ports are free for both TCP and UDP. No other
// process that uses this package gets the same ports, and this process gets a port a second time
// only after all have been used.
func FreeAddresses(n int) ([]string, error) { return ports.take(n) }

func (a *allocator) take(n int) ([]string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var free []string
	for wrapped := false; len(free) < n; a.next++ {
		if a.next == len(a.ports) && !a.reserveBlock() {
			if wrapped || len(a.ports) == 0 {
				return nil, errors.New("no free port")
			}
			wrapped = true
			a.next = 0
		}
		if address := loopback(a.ports[a.next]); IsFree(address) {
			free = append(free, address)
		}
	}
	return free, nil
}

// reserveBlock adds another block to a.ports, and reports false if all blocks are taken.
func (a *allocator) reserveBlock() bool {
	for range blockCount {
		first := firstPort + a.nextBlock*blockSize
		a.nextBlock = (a.nextBlock + 1) % blockCount
		listener, err := net.Listen("tcp", loopback(first))
		if err != nil {
			continue
		}
		a.reserved = append(a.reserved, listener)
		// Skip one port. A joining replica probes the port below each gossip port, and would wait for
		// the listener, which never responds.
		for port := first + 2; port < first+blockSize; port++ {
			a.ports = append(a.ports, port)
		}
		return true
	}
	return false
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// IsFree reports whether address can be listened on with both TCP and UDP.
func IsFree(address string) bool {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return false
	}
	p, err := net.ListenPacket("udp", address)
	if err == nil {
		err = p.Close()
	}
	return errors.Join(err, l.Close()) == nil
}
