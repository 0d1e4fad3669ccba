package harness

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// links is the network between replicas. Each replica advertises a proxy in front of its cluster port. The connections
// from one replica to another are a wire, which can be cut alone.
type links struct {
	ctx context.Context // ends with the test
	wg  sync.WaitGroup

	mu    sync.Mutex
	byKey map[linkKey]*Link
}

// linkKey is the id of the dialling replica, and the address that it dials.
type linkKey struct{ from, to string }

type Link struct {
	mu         sync.Mutex
	rejecting  bool
	passes     chan struct{} // closed while data passes
	ctx        context.Context
	closeConns context.CancelFunc // closes the connections
}

func newLinks(t *testing.T) *links {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	w := &links{ctx: ctx, byKey: map[linkKey]*Link{}}
	t.Cleanup(func() {
		cancel()
		w.wg.Wait()
	})
	return w
}

// proxy returns the address of a proxy in front of an address.
func (w *links) proxy(t *testing.T, address string) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(w.ctx, func() { listener.Close() })
	w.wg.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			w.wg.Go(func() { w.carry(conn, address) })
		}
	})
	return listener.Addr().String()
}

// carry forwards one connection.
func (w *links) carry(conn net.Conn, address string) {
	defer context.AfterFunc(w.ctx, func() { conn.Close() })()
	greeting, from, err := readHandshake(conn)
	if err != nil {
		conn.Close()
		return
	}
	wire := w.link(from, address)
	ctx, ok := wire.accepts()
	if !ok {
		conn.Close()
		return
	}
	c := &linkConn{Conn: conn, head: bytes.NewReader(greeting), link: wire, ctx: ctx}
	if err := c.pass(); err != nil {
		conn.Close()
		return
	}
	Pipe(ctx, c, address)
}

func (w *links) link(from, to string) *Link {
	w.mu.Lock()
	defer w.mu.Unlock()
	k := linkKey{from, to}
	if w.byKey[k] == nil {
		passes := make(chan struct{})
		close(passes)
		ctx, cancel := context.WithCancel(w.ctx)
		w.byKey[k] = &Link{passes: passes, ctx: ctx, closeConns: cancel}
	}
	return w.byKey[k]
}

// used returns how many wires have had connections.
func (w *links) used() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.byKey)
}

// readHandshake reads the first bytes of a connection between replicas: two bytes, and three texts with their length in
// one byte. The last text is the id of the dialling replica. Nothing else distinguishes replicas on one machine.
func readHandshake(conn net.Conn) (raw []byte, from string, err error) {
	if err := conn.SetReadDeadline(time.Now().Add(ResponseTimeout)); err != nil {
		return nil, "", err
	}
	var all bytes.Buffer
	r := io.TeeReader(conn, &all)
	if _, err := io.CopyN(io.Discard, r, 2); err != nil {
		return nil, "", err
	}
	for range 3 {
		var text bytes.Buffer
		if _, err := io.CopyN(&text, r, 1); err != nil {
			return nil, "", err
		}
		length := int64(text.Next(1)[0])
		if _, err := io.CopyN(&text, r, length); err != nil {
			return nil, "", err
		}
		from = text.String()
	}
	return all.Bytes(), from, conn.SetReadDeadline(time.Time{})
}

// accepts returns a context for a new connection, and whether the wire accepts it.
func (w *Link) accepts() (context.Context, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ctx, !w.rejecting
}

// Cut closes the connections and refuses new ones, as if the process had ended.
func (w *Link) Cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rejecting = true
	w.closeConns()
}

// Silence stops all data, as if the cable was pulled.
func (w *Link) Silence() {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-w.passes:
		w.passes = make(chan struct{})
	default: // already silent
	}
}

// heal ends a cut or a silence. Delayed data arrives then.
func (w *Link) heal(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.rejecting {
		w.rejecting = false
		w.ctx, w.closeConns = context.WithCancel(ctx)
	}
	select {
	case <-w.passes:
	default:
		close(w.passes)
	}
}

func (w *Link) passing() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.passes
}

// linkConn is the dialler's side of a connection, after its greeting. During a silence it passes nothing, not even the
// close.
type linkConn struct {
	net.Conn
	head *bytes.Reader
	link *Link
	ctx  context.Context
}

func (c *linkConn) pass() error {
	select {
	case <-c.link.passing():
		return nil
	case <-c.ctx.Done():
		return fmt.Errorf("the wire is cut: %w", c.ctx.Err())
	}
}

func (c *linkConn) Read(p []byte) (int, error) {
	if c.head.Len() > 0 {
		return c.head.Read(p)
	}
	n, err := c.Conn.Read(p)
	if cut := c.pass(); cut != nil {
		return 0, cut
	}
	return n, err
}

func (c *linkConn) Write(p []byte) (int, error) {
	if err := c.pass(); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

func (c *linkConn) Close() error {
	if err := c.pass(); err != nil {
		c.Conn.Close()
		return err
	}
	return c.Conn.Close()
}

// ProxiedCluster is a cluster whose replicas reach each other's cluster port through wires.
type ProxiedCluster struct {
	*Cluster
	*links
	ids   map[string]string // by name, as the cluster ports below
	ports map[string]string
}

func NewProxiedCluster(t *testing.T) *ProxiedCluster {
	t.Helper()
	// The isolation timeout lies between the shortest and the longest partition that tests make, so
	// that some nsqds have to move to another replica and others stay.
	c := PrepareCluster(t, 3, "-replica-grace", "3s", "-isolation-timeout", "2s", "-tombstone-lifetime", "1s")
	w := &ProxiedCluster{c, newLinks(t), map[string]string{}, map[string]string{}}
	for _, r := range w.Replicas {
		w.ports[r.Name] = r.Args[slices.Index(r.Args, "-cluster-address")+1]
		r.Args = append(r.Args, "-cluster-advertise-address", w.proxy(t, w.ports[r.Name]))
		r.Launch(t)
	}
	w.WaitForLeader(t)
	for _, r := range w.Replicas {
		s, err := r.Status() // the replica asks the others for it, through their wires
		if err != nil {
			t.Fatal(err)
		}
		w.ids[r.Name] = s.ID
	}
	if n := w.used(); n != len(w.Replicas)*(len(w.Replicas)-1) {
		t.Fatalf("%d wires are in use, want one for each way", n)
	}
	return w
}

// Heal restores a link after Cut or Silence. Data that was held back is then delivered.
func (w *ProxiedCluster) Heal(link *Link) { link.heal(w.ctx) }

// Link returns the wire by which one replica reaches another.
func (w *ProxiedCluster) Link(from, to *Replica) *Link {
	return w.link(w.ids[from.Name], w.ports[to.Name])
}
