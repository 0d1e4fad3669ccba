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

	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// Every lab uses the same subnet. That is safe because each bridge has its own namespace.
const (
	subnet     = "10.99.0."
	hubAddress = subnet + "254"
	maxNodes   = 200
)

// Lab is a bridge with its nodes.
type Lab struct {
	// prefix is the common prefix of the lab's namespace names.
	prefix string
	// hub is the namespace that holds the bridge.
	hub string
	// dir is the parent of the nodes' directories.
	dir string

	mu    sync.Mutex
	nodes []*Node
	// links holds the active cuts, keyed by number.
	links map[int]Links
	// cutCount counts the cuts made so far.
	cutCount int
	moves    int
	// nameServer is nil until ServeNames is called.
	nameServer *NameServer
}

// New creates a lab whose nodes keep their files below dir. The name must be unique among the open
// labs of this process. New first removes any labs that killed processes have left behind.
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
		ip("-n", l.hub, "route", "add", movedPrefix+".0.0/16", "dev", "br0"))
}

// Add creates a node.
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
	// Record the node first, so that Close removes it even if the remaining steps fail.
	l.nodes = append(l.nodes, n)
	var err error
	if l.nameServer != nil {
		err = l.useNames()
	}
	return n, errors.Join(err, n.wire(l.hub, fmt.Sprint("port", number)))
}

// Close kills all programs and removes the namespaces. The nodes' files are kept.
func (l *Lab) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Match exact names, because another lab's namespaces may start with this lab's prefix.
	own := map[string]bool{l.hub: true}
	for _, n := range l.nodes {
		n.close()
		own[n.namespace] = true
	}
	l.nodes = nil
	if l.nameServer != nil {
		_ = l.nameServer.socket.Close()
	}
	return remove(func(name string) bool { return own[name] })
}

// Dial connects from the lab's bridge to an address in the lab.
func (l *Lab) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	var dialer net.Dialer
	inside := inNamespace(l.hub, func() { conn, err = dialer.DialContext(ctx, network, address) })
	return conn, errors.Join(inside, err)
}

// Listen returns a listener on the lab's bridge that the nodes can connect to.
func (l *Lab) Listen() (listener net.Listener, err error) {
	inside := inNamespace(l.hub, func() { listener, err = net.Listen("tcp", hubAddress+":0") })
	return listener, errors.Join(inside, err)
}

// Run runs a program on the lab's bridge and returns its standard output. An error includes the
// last line of standard error.
func (l *Lab) Run(ctx context.Context, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "ip", append([]string{"netns", "exec", l.hub, program}, args...)...)
	cmd.SysProcAttr = subprocess.DieWithParent()
	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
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

// ip runs the ip command.
func ip(args ...string) error {
	out, err := exec.Command("ip", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
