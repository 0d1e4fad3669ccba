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

	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// links is the network between the replicas of a ProxiedCluster. Each replica advertises a proxy in
// front of its cluster port, and the proxy assigns each connection to a Link.
type links struct {
	// ctx is canceled when the test ends.
	ctx context.Context
	wg  sync.WaitGroup

	mu    sync.Mutex
	byKey map[linkKey]*Link
}

// linkKey identifies a Link by the dialing replica's ID and the address that it dials.
type linkKey struct{ from, to string }

// Link carries all connections that one replica opens to another. Each Link can fail independently.
type Link struct {
	mu        sync.Mutex
	rejecting bool
	// forwarding is closed while the link forwards data. Silence replaces it with an open channel,
	// which blocks the data.
	forwarding chan struct{}
	ctx        context.Context
	closeConns context.CancelFunc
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

// proxy starts a proxy in front of address and returns the proxy's address.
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

// carry forwards one accepted connection to address.
func (w *links) carry(conn net.Conn, address string) {
	defer context.AfterFunc(w.ctx, func() { conn.Close() })()
	handshake, from, err := readHandshake(conn)
	if err != nil {
		conn.Close()
		return
	}
	link := w.link(from, address)
	ctx, ok := link.accepts()
	if !ok {
		conn.Close()
		return
	}
	c := &linkConn{Conn: conn, head: bytes.NewReader(handshake), link: link, ctx: ctx}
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
		w.byKey[k] = &Link{forwarding: passes, ctx: ctx, closeConns: cancel}
	}
	return w.byKey[k]
}

// usedCount returns the number of links that have carried a connection.
func (w *links) usedCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.byKey)
}

// readHandshake reads the start of a connection between replicas: two bytes, followed by three
// strings with one-byte lengths. The last string is the dialing replica's ID. The proxy needs the
// ID because all replicas connect from the same machine.
func readHandshake(conn net.Conn) (raw []byte, from string, err error) {
	if err := conn.SetReadDeadline(time.Now().Add(nsqdconn.ResponseTimeout)); err != nil {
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

// accepts returns the context for a new connection, and false if the link is cut.
func (w *Link) accepts() (context.Context, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ctx, !w.rejecting
}

// Cut closes the link's connections and rejects new ones, as if the peer had exited.
func (w *Link) Cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rejecting = true
	w.closeConns()
}

// Silence holds back all data without closing anything, as if the cable had been pulled.
func (w *Link) Silence() {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-w.forwarding:
		w.forwarding = make(chan struct{})
	// The link is already silenced.
	default:
	}
}

// heal undoes Cut and Silence.
func (w *Link) heal(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.rejecting {
		w.rejecting = false
		w.ctx, w.closeConns = context.WithCancel(ctx)
	}
	select {
	case <-w.forwarding:
	default:
		close(w.forwarding)
	}
}

func (w *Link) passing() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.forwarding
}

// linkConn is the proxy's connection to the dialing replica. While its link is silenced, a linkConn
// forwards neither data nor the closing of the connection.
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
		return fmt.Errorf("the link is cut: %w", c.ctx.Err())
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

// ProxiedCluster is a cluster whose replicas reach each other's cluster ports through proxies, so
// that a test can partition it without root.
type ProxiedCluster struct {
	*Cluster
	*links
	// ids and ports hold each replica's ID and real cluster address, by name.
	ids   map[string]string
	ports map[string]string
}

// NewProxiedCluster starts three replicas behind proxies and waits for a leader.
func NewProxiedCluster(t *testing.T) *ProxiedCluster {
	t.Helper()
	// The isolation timeout is 2 s. A partition shorter than that leaves nsqds connected to their
	// replica, and a longer one forces them to move. The tests use both kinds.
	c := PrepareCluster(t, 3, "-replica-grace", "3s", "-isolation-timeout", "2s", "-tombstone-lifetime", "1s")
	w := &ProxiedCluster{c, newLinks(t), map[string]string{}, map[string]string{}}
	for _, r := range w.Replicas {
		w.ports[r.Name] = r.Args[slices.Index(r.Args, "-cluster-address")+1]
		r.Args = append(r.Args, "-cluster-advertise-address", w.proxy(t, w.ports[r.Name]))
		r.Launch(t)
	}
	w.WaitForLeader(t)
	for _, r := range w.Replicas {
		// To serve its status, r contacts the other replicas, and so opens all of its links.
		s, err := r.Status()
		if err != nil {
			t.Fatal(err)
		}
		w.ids[r.Name] = s.ID
	}
	if n := w.usedCount(); n != len(w.Replicas)*(len(w.Replicas)-1) {
		t.Fatalf("%d links are in use, want one per direction", n)
	}
	return w
}

// Heal restores a link after Cut or Silence. Data that was held back is then delivered.
func (w *ProxiedCluster) Heal(link *Link) { link.heal(w.ctx) }

// Link returns the link over which the first replica reaches the second.
func (w *ProxiedCluster) Link(from, to *Replica) *Link {
	return w.link(w.ids[from.Name], w.ports[to.Name])
}
