package rawtcp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"github.com/raftlookupd/raftlookupd/internal/host"
)

// connect returns both ends of a connection to a listener that wrap has wrapped.
func connect(t *testing.T, wrap func(net.Listener) net.Listener) (server, client host.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialed, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialed.Close() })
	accepted, err := wrap(l).Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return accepted.(host.TCPConn), dialed.(host.TCPConn)
}

func TestConn(t *testing.T) {
	nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
		server, client := connect(t, Listener)
		return server, client, func() { server.Close(); client.Close() }, nil
	})
}

// A write that is larger than the socket's buffers takes several system calls and waits in between.
func TestLargeWrite(t *testing.T) {
	server, client := connect(t, Listener)
	sent := make([]byte, 16<<20)
	rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		defer server.Close()
		if n, err := server.Write(sent); n != len(sent) || err != nil {
			t.Errorf("wrote %d of %d bytes: %v", n, len(sent), err)
		}
	}()
	if received, err := io.ReadAll(client); err != nil || !bytes.Equal(received, sent) {
		t.Errorf("received %d bytes that differ from those sent: %v", len(received), err)
	}
}

// The deadline that ended one wait must not affect later calls once it has been replaced.
func TestDeadlineIsReplacedAfterAWait(t *testing.T) {
	server, client := connect(t, Listener)
	server.SetDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := server.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("read without input: %v", err)
	}
	server.SetDeadline(time.Time{})
	client.Write([]byte("x"))
	if _, err := server.Read(make([]byte, 1)); err != nil {
		t.Fatalf("read without a deadline: %v", err)
	}
}

func TestErrorsMatchPackageNet(t *testing.T) {
	read := func(c net.Conn) error { _, err := c.Read(make([]byte, 1)); return err }
	write := func(c net.Conn) error { _, err := c.Write([]byte("x")); return err }
	past := time.Unix(1, 0)
	reset := func(c host.TCPConn) { c.SetLinger(0); c.Close() }
	for name, fail := range map[string]func(server, client host.TCPConn) error{
		"end of input":        func(s, c host.TCPConn) error { c.CloseWrite(); return read(s) },
		"read after a reset":  func(s, c host.TCPConn) error { reset(c); return read(s) },
		"write after a reset": func(s, c host.TCPConn) error { reset(c); read(s); return write(s) },
		"read after Close":    func(s, _ host.TCPConn) error { s.Close(); return read(s) },
		"write after Close":   func(s, _ host.TCPConn) error { s.Close(); return write(s) },
		"late read":           func(s, c host.TCPConn) error { write(c); s.SetDeadline(past); return read(s) },
		"late write":          func(s, _ host.TCPConn) error { s.SetDeadline(past); return write(s) },
	} {
		describe := func(wrap func(net.Listener) net.Listener) string {
			server, client := connect(t, wrap)
			err := fail(server, client)
			text := fmt.Sprintf("%T, %T: %v", err, errors.Unwrap(err), err)
			return strings.NewReplacer(server.LocalAddr().String(), "server",
				server.RemoteAddr().String(), "client").Replace(text)
		}
		if got, want := describe(Listener), describe(func(l net.Listener) net.Listener { return l }); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}
