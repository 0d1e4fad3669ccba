package netlab

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"
)

// Node is a network namespace that stands for one machine.
type Node struct {
	Name, IP string
	// Dir is the working directory of the node's programs.
	Dir string
	// Prioritized gives the programs that start from now on priority over the other tests.
	// Without CAP_SYS_NICE it has no effect.
	Prioritized bool

	namespace string
	mac       string
	// movedIP is the address that Move assigned.
	movedIP string
	named   bool
	ahead   time.Duration
	// slowings is the number of active Slow calls.
	slowings  int
	taps      []*os.File
	log       *os.File
	syncs     *syncs
	mu        sync.Mutex
	processes []*Process
}

// wire connects the node to the hub's bridge with a veth pair.
func (n *Node) wire(hub, port string) error {
	if err := ip("link", "add", "name", port, "netns", hub, "type", "veth", "peer", "name",
		"eth0", "address", n.mac, "netns", n.namespace); err != nil {
		return err
	}
	return n.connect(hub, port)
}

// connect configures and brings up the node's interface and its port on the bridge.
func (n *Node) connect(hub, port string) error {
	return errors.Join(
		ip("-n", hub, "link", "set", port, "master", "br0", "up"),
		ip("-n", n.namespace, "address", "add", n.IP+"/24", "dev", "eth0"),
		ip("-n", n.namespace, "link", "set", "lo", "up"),
		ip("-n", n.namespace, "link", "set", "eth0", "up"),
		ip("-n", n.namespace, "route", "add", movedPrefix+".0.0/16", "dev", "eth0"))
}

// LogTo sends the output of programs started from now on to f instead of their log files. Passing
// nil restores the default.
func (n *Node) LogTo(f *os.File) { n.log = f }

// command returns a command that runs in the node. `ip netns exec` execs the program, so the
// command's PID is the program's.
func (n *Node) command(program string, args ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", n.namespace, program}, args...)...)
}

// filter replaces the node's packet filter.
func (n *Node) filter(rules []byte) error {
	cmd := n.command("nft", "-f", "-")
	cmd.Stdin = bytes.NewReader(rules)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft at %s: %w: %s", n.Name, err, out)
	}
	return nil
}

// close kills the node's programs and stops its relays.
func (n *Node) close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.processes {
		p.Kill()
	}
	n.processes = nil
	for _, t := range n.taps {
		t.Close()
	}
	n.taps = nil
}
