package subprocess

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
)

// Ports are chosen below 32768, where Linux begins to take ports for outgoing connections. So no
// connection takes a port between its choice and its use, nor between a stop and a restart.
const (
	firstPort = 20000
	portCount = 12000
)

var ports = struct {
	mu   sync.Mutex
	next int
}{next: os.Getpid() * 101 % portCount} // far from another test process

// FreeAddresses returns n times 127.0.0.1:port where neither TCP nor UDP is in use. It returns no
// port twice before it has tried all.
func FreeAddresses(n int) ([]string, error) {
	ports.mu.Lock()
	defer ports.mu.Unlock()
	var free []string
	for range portCount {
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+ports.next)
		ports.next = (ports.next + 1) % portCount
		if IsFree(address) {
			free = append(free, address)
		}
		if len(free) == n {
			return free, nil
		}
	}
	return nil, errors.New("no free port")
}

// IsFree reports whether an address can be listened on with TCP and with UDP.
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
