package rawtcp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// serverConn is what the connections of both listeners implement.
type serverConn interface {
	net.Conn
	syscall.Conn
	CloseWrite() error
}

// connect returns both ends of a connection to a listener that wrap has wrapped.
func connect(t *testing.T, wrap func(net.Listener) net.Listener) (server serverConn, client host.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l = wrap(l)
	t.Cleanup(func() { l.Close() })
	dialed, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialed.Close() })
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return accepted.(serverConn), dialed.(host.TCPConn)
}

var wrappers = map[string]func(net.Listener) net.Listener{"Listener": Listener, "YieldingListener": YieldingListener}

// forEachWrapper runs a test on a connection of each kind of listener.
func forEachWrapper(t *testing.T, test func(t *testing.T, server serverConn, client host.TCPConn)) {
	t.Helper()
	for name, wrap := range wrappers {
		t.Run(name, func(t *testing.T) {
			server, client := connect(t, wrap)
			test(t, server, client)
		})
	}
}

func TestConn(t *testing.T) {
	for name, wrap := range wrappers {
		t.Run(name, func(t *testing.T) {
			nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
				server, client := connect(t, wrap)
				return server, client, func() { server.Close(); client.Close() }, nil
			})
		})
	}
}

// A read that follows a short one waits for its turn. Whatever ends an ordinary read must end that wait too.
func TestWaitForATurnEnds(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(server serverConn, client host.TCPConn)
		want error
	}{
		"input":        {func(_ serverConn, c host.TCPConn) { c.Write([]byte("x")) }, nil},
		"end of input": {func(_ serverConn, c host.TCPConn) { c.CloseWrite() }, io.EOF},
		"Close":        {func(s serverConn, _ host.TCPConn) { s.Close() }, net.ErrClosed},
		"deadline":     {func(s serverConn, _ host.TCPConn) { s.SetReadDeadline(time.Now()) }, os.ErrDeadlineExceeded},
	} {
		for _, early := range []bool{true, false} {
			server, client := connect(t, YieldingListener)
			buffer := make([]byte, 8)
			client.Write([]byte("x"))
			if early && name == "end of input" { // One event then reports both.
				c.end(server, client)
				time.Sleep(10 * time.Millisecond)
			}
			if _, err := server.Read(buffer); err != nil {
				t.Fatal(err)
			}
			if early {
				c.end(server, client)
			} else {
				time.AfterFunc(10*time.Millisecond, func() { c.end(server, client) })
			}
			if _, err := server.Read(buffer); !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		}
	}
}

// A write that is larger than the socket's buffers takes several system calls and waits in between.
func TestLargeWrite(t *testing.T) {
	forEachWrapper(t, func(t *testing.T, server serverConn, client host.TCPConn) {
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
	})
}

// The deadline that ended one wait must not affect later calls once it has been replaced.
func TestDeadlineIsReplacedAfterAWait(t *testing.T) {
	forEachWrapper(t, func(t *testing.T, server serverConn, client host.TCPConn) {
		server.SetDeadline(time.Now().Add(10 * time.Millisecond))
		if _, err := server.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("read without input: %v", err)
		}
		server.SetDeadline(time.Time{})
		client.Write([]byte("x"))
		if _, err := server.Read(make([]byte, 1)); err != nil {
			t.Fatalf("read without a deadline: %v", err)
		}
	})
}

// An earlier deadline that has been postponed or removed must not end a wait, and the new one must.
func TestPostponedDeadline(t *testing.T) {
	const first, second = 200 * time.Millisecond, 400 * time.Millisecond
	forEachWrapper(t, func(t *testing.T, server serverConn, client host.TCPConn) {
		buffer := make([]byte, 2)
		readWithin := func(limit time.Duration) {
			client.Write([]byte("x"))
			for { // A slow machine may miss the deadline.
				server.SetReadDeadline(time.Now().Add(limit))
				if _, err := server.Read(buffer); !errors.Is(err, os.ErrDeadlineExceeded) {
					return
				}
			}
		}
		readWithin(first)
		postponed := time.Now().Add(second)
		server.SetReadDeadline(postponed)
		if _, err := server.Read(buffer); !errors.Is(err, os.ErrDeadlineExceeded) || time.Now().Before(postponed) {
			t.Errorf("%v before the deadline: %v", time.Until(postponed), err)
		}
		readWithin(first)
		server.SetReadDeadline(time.Time{})
		time.AfterFunc(second, func() { client.Write([]byte("x")) })
		if _, err := server.Read(buffer); err != nil {
			t.Errorf("without a deadline: %v", err)
		}
	})
}

// A write to a client that does not read waits until one of these things happens.
func TestWaitForRoomEnds(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(server serverConn, client host.TCPConn)
		want error
	}{
		"reset":    {func(_ serverConn, c host.TCPConn) { c.SetLinger(0); c.Close() }, syscall.ECONNRESET},
		"Close":    {func(s serverConn, _ host.TCPConn) { s.Close() }, net.ErrClosed},
		"deadline": {func(s serverConn, _ host.TCPConn) { s.SetWriteDeadline(time.Now()) }, os.ErrDeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			server, client := connect(t, YieldingListener)
			time.AfterFunc(50*time.Millisecond, func() { c.end(server, client) })
			var err error
			for chunk := make([]byte, 1<<20); err == nil; {
				_, err = server.Write(chunk)
			}
			if !errors.Is(err, c.want) && runtime.GOOS == "linux" {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

// The kernel's view of the peer decides whether an nsqd is unlisted, so it must stay available.
func TestPeerCanBeQueried(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports the peer's state")
	}
	forEachWrapper(t, func(t *testing.T, server serverConn, client host.TCPConn) {
		if host.PeerClosed(server) {
			t.Error("an open peer counts as closed")
		}
		client.Close()
		server.Read(make([]byte, 1))
		if !host.PeerClosed(server) {
			t.Error("a closed peer counts as open")
		}
	})
}

func TestErrorsMatchPackageNet(t *testing.T) {
	read := func(c net.Conn) error { _, err := c.Read(make([]byte, 1)); return err }
	write := func(c net.Conn) error { _, err := c.Write([]byte("x")); return err }
	past := time.Unix(1, 0)
	reset := func(c host.TCPConn) { c.SetLinger(0); c.Close() }
	for name, fail := range map[string]func(server serverConn, client host.TCPConn) error{
		"end of input":        func(s serverConn, c host.TCPConn) error { c.CloseWrite(); return read(s) },
		"read after a reset":  func(s serverConn, c host.TCPConn) error { reset(c); return read(s) },
		"write after a reset": func(s serverConn, c host.TCPConn) error { reset(c); read(s); return write(s) },
		"read after Close":    func(s serverConn, _ host.TCPConn) error { s.Close(); return read(s) },
		"write after Close":   func(s serverConn, _ host.TCPConn) error { s.Close(); return write(s) },
		"second Close":        func(s serverConn, _ host.TCPConn) error { s.Close(); return s.Close() },
		"half-closed write":   func(s serverConn, _ host.TCPConn) error { s.CloseWrite(); return write(s) },
		"late CloseWrite":     func(s serverConn, _ host.TCPConn) error { s.Close(); return s.CloseWrite() },
		"late read": func(s serverConn, c host.TCPConn) error {
			write(c)
			s.SetDeadline(past)
			return read(s)
		},
		"late write": func(s serverConn, _ host.TCPConn) error { s.SetDeadline(past); return write(s) },
	} {
		describe := func(wrap func(net.Listener) net.Listener) string {
			server, client := connect(t, wrap)
			err := fail(server, client)
			text := fmt.Sprintf("%T, %T: %v", err, errors.Unwrap(err), err)
			return strings.NewReplacer(server.LocalAddr().String(), "server",
				server.RemoteAddr().String(), "client").Replace(text)
		}
		want := describe(func(l net.Listener) net.Listener { return l })
		for wrapper, wrap := range wrappers {
			if got := describe(wrap); got != want {
				t.Errorf("%s, %s:\n got %s\nwant %s", wrapper, name, got, want)
			}
		}
	}
}

// Every client of a yielding listener gets its turn, also in a large crowd and once the listener is closed.
func TestYieldingListenerServesEveryClient(t *testing.T) {
	const clients, commands = 300, 20
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := YieldingListener(plain)
	var servers sync.WaitGroup
	defer servers.Wait()
	defer l.Close()
	var dialed []net.Conn
	for range clients {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		servers.Go(func() {
			defer server.Close()
			io.Copy(server, server)
		})
		dialed = append(dialed, client)
	}
	converse := func() {
		var conversations sync.WaitGroup
		for _, client := range dialed {
			conversations.Go(func() {
				for command := range byte(commands) {
					echo := []byte{command}
					client.Write(echo)
					if _, err := client.Read(echo); err != nil || echo[0] != command {
						t.Errorf("command %d: got %v, %v", command, echo, err)
						return
					}
				}
			})
		}
		conversations.Wait()
	}
	converse()
	time.Sleep(250 * time.Millisecond) // The crowd disperses.
	l.Close()
	converse()
}
