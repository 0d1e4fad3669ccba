package netlab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// subnet is the network of every lab. Labs may use the same addresses, because each bridge is in a namespace of its
// own.
const (
	subnet     = "10.99.0."
	hubAddress = subnet + "254"
	maxNodes   = 200
)

// Lab is a bridge with its nodes.
type Lab struct {
	prefix string // of the names of its namespaces
	hub    string // the namespace with the bridge
	dir    string // for the files of its nodes

	mu    sync.Mutex
	nodes []*Node
	links map[int]Links // cut links, by the number of the cut
	cuts  int           // number of cuts made so far
	moves int
	names *NameServer // nil before ServeNames
}

// New makes a lab. Open labs of a process must have different names. The nodes write below dir. New first removes what
// killed processes have left behind.
func New(name, dir string) (*Lab, error) {
	if err := Sweep(); err != nil {
		return nil, err
	}
	owner, err := self()
	if err != nil {
		return nil, err
	}
	l := &Lab{prefix: owner.prefix() + name + "-", dir: dir, links: map[int]Links{}}
	l.hub = l.prefix + "hub"
	if err := l.makeHub(); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func (l *Lab) makeHub() error {
	if err := ip("netns", "add", l.hub); err != nil {
		return err
	}
	return errors.Join(
		ip("-n", l.hub, "link", "add", "br0", "type", "bridge"),
		ip("-n", l.hub, "address", "add", hubAddress+"/24", "dev", "br0"),
		ip("-n", l.hub, "link", "set", "br0", "up"),
		ip("-n", l.hub, "route", "add", peers+".0.0/16", "dev", "br0"))
}

// Add makes a node.
func (l *Lab) Add(name string) (*Node, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	number := len(l.nodes) + 1
	if number > maxNodes {
		return nil, fmt.Errorf("a lab has at most %d nodes", maxNodes)
	}
	n := &Node{
		Name:      name,
		IP:        fmt.Sprint(subnet, number),
		Dir:       filepath.Join(l.dir, name),
		mac:       mac(number),
		namespace: l.prefix + name,
	}
	if err := os.MkdirAll(n.Dir, 0o755); err != nil {
		return nil, err
	}
	if err := ip("netns", "add", n.namespace); err != nil {
		return nil, err
	}
	l.nodes = append(l.nodes, n) // from here on Close removes it
	var err error
	if l.names != nil {
		err = l.useNames()
	}
	return n, errors.Join(err, n.wire(l.hub, fmt.Sprint("port", number)))
}

// Close ends all programs and removes the namespaces. Files stay.
func (l *Lab) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.nodes {
		n.close()
	}
	l.nodes = nil
	if l.names != nil {
		_ = l.names.socket.Close()
	}
	return remove(func(name string) bool { return strings.HasPrefix(name, l.prefix) })
}

// Dial connects to an address of the lab from its bridge.
func (l *Lab) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	var dialer net.Dialer
	inside := within(l.hub, func() { conn, err = dialer.DialContext(ctx, network, address) })
	return conn, errors.Join(inside, err)
}

// Listen accepts connections of the nodes at the lab's bridge.
func (l *Lab) Listen() (listener net.Listener, err error) {
	inside := within(l.hub, func() { listener, err = net.Listen("tcp", hubAddress+":0") })
	return listener, errors.Join(inside, err)
}

// Run runs a program at the lab's bridge, and returns its output. The error has its last line on stderr.
func (l *Lab) Run(ctx context.Context, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "ip", append([]string{"netns", "exec", l.hub, program}, args...)...)
	cmd.SysProcAttr = subprocess.DieWithParent()
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if err != nil {
		lines := strings.Split(strings.TrimSpace(stderr.String()), "\n")
		err = fmt.Errorf("%s %s: %w: %s", filepath.Base(program), strings.Join(args, " "), err, lines[len(lines)-1])
	}
	return stdout.Bytes(), err
}

// Client returns an HTTP client that connects from the lab's bridge.
func (l *Lab) Client(timeout time.Duration) *http.Client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return l.Dial(ctx, network, address)
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 16}, Timeout: timeout}
}

// ip runs the command ip.
func ip(args ...string) error {
	out, err := exec.Command("ip", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
