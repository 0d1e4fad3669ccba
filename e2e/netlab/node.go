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

// Node is a namespace with one address.
type Node struct {
	Name, IP string
	Dir      string // its programs write below it

	namespace string
	mac       string
	moved     string        // see Move
	named     bool          // it has a hostname of its own
	ahead     time.Duration // of its monotonic clocks
	slowings  int           // active calls of Slow
	taps      []*os.File    // see Distance
	log       *os.File      // replaces the log files of its programs
	syncs     *syncs        // nil before MaySlowSyncs
	mu        sync.Mutex
	processes []*Process
}

// wire connects the node to the hub's bridge by a pair of interfaces, and gives it its address.
func (n *Node) wire(hub, port string) error {
	if err := ip("link", "add", "name", port, "netns", hub, "type", "veth", "peer", "name",
		"eth0", "address", n.mac, "netns", n.namespace); err != nil {
		return err
	}
	return n.connect(hub, port)
}

// connect makes the node's interface and its port at the bridge ready.
func (n *Node) connect(hub, port string) error {
	return errors.Join(
		ip("-n", hub, "link", "set", port, "master", "br0", "up"),
		ip("-n", n.namespace, "address", "add", n.IP+"/24", "dev", "eth0"),
		ip("-n", n.namespace, "link", "set", "lo", "up"),
		ip("-n", n.namespace, "link", "set", "eth0", "up"),
		ip("-n", n.namespace, "route", "add", peers+".0.0/16", "dev", "eth0"))
}

// LogTo makes programs that start later write their output to f; nil ends that.
func (n *Node) LogTo(f *os.File) { n.log = f }

// command returns a command that runs in the node. The program replaces `ip netns exec`, so it has the process id of
// the command.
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

// close ends the node's programs and its relays.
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
