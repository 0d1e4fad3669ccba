package dualport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/output"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// listen returns a Listener on loopback, and what it logs.
func listen(t *testing.T, only bool, timeout time.Duration, proxies ...netip.Prefix) (*Listener, *output.Text) {
	t.Helper()
	ca, _, err := certs.NewAuthority("ca", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(certs.Leaf{Name: "lookup1", Hosts: []string{"lookup1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	if err := errors.Join(os.WriteFile(cert, pair.Cert, 0o600), os.WriteFile(key, pair.Key, 0o600)); err != nil {
		t.Fatal(err)
	}
	server, err := certs.NewServer(certs.Files{Cert: cert, Key: key}, tls.NoClientCert, tls.VersionTLS12)
	if err != nil {
		t.Fatal(err)
	}
	below, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	log := &output.Text{}
	l := New(below, Config{
		Name:      "HTTP",
		TLS:       server.Config(),
		Timeout:   timeout,
		TLSOnly:   only,
		ProxyFrom: proxies,
		Logger:    slog.New(slog.NewTextHandler(log, nil)),
		FlagNames: certs.ForClients,
	})
	t.Cleanup(func() { _ = l.Close() })
	return l, log
}

// echo serves connections one at a time, and echoes their input along with whether they use TLS.
func echo(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer func() { _ = c.Close() }()
			b := make([]byte, 5)
			if _, err := io.ReadFull(c, b); err != nil {
				return
			}
			kind := "plain "
			if _, secure := c.(*tls.Conn); secure {
				kind = "secure "
			}
			_, _ = io.WriteString(c, kind+string(b))
		}()
	}
}

func ask(t *testing.T, c net.Conn) string {
	t.Helper()
	defer func() { _ = c.Close() }()
	if _, err := io.WriteString(c, "hello"); err != nil {
		return ""
	}
	got, _ := io.ReadAll(c)
	return string(got)
}

func dial(t *testing.T, l net.Listener) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestBothKindsOnOnePort(t *testing.T) {
	l, _ := listen(t, false, time.Minute)
	go echo(l)
	silent := dial(t, l) // A silent client must not block the others.
	defer func() { _ = silent.Close() }()
	if got := ask(t, dial(t, l)); got != "plain hello" {
		t.Errorf("plain: %q", got)
	}
	if got := ask(t, tls.Client(dial(t, l), &tls.Config{InsecureSkipVerify: true})); got != "secure hello" {
		t.Errorf("TLS: %q", got)
	}
}

func TestTLSOnly(t *testing.T) {
	l, log := listen(t, true, time.Minute)
	go echo(l)
	if got := ask(t, dial(t, l)); got != "" {
		t.Errorf("plain: %q", got)
	}
	eventually.True(t, eventually.Soon, "it is logged", func() error {
		if !strings.Contains(log.String(), "-tls-required is set") {
			return errors.New(log.String())
		}
		return nil
	})
	if got := ask(t, tls.Client(dial(t, l), &tls.Config{InsecureSkipVerify: true})); got != "secure hello" {
		t.Errorf("TLS: %q", got)
	}
}

func TestSilentConnectionsEnd(t *testing.T) {
	l, _ := listen(t, false, 10*time.Millisecond)
	go echo(l)
	for _, sent := range [][]byte{nil, {handshake}, {handshake, 3, 1, 0, 200, 1}} {
		c := dial(t, l)
		if _, err := c.Write(sent); err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(&bytes.Buffer{}, c); err != nil && !errors.Is(err, net.ErrClosed) {
			t.Logf("after %v: %v", sent, err) // A reset is acceptable too.
		}
		_ = c.Close()
	}
}

func TestClose(t *testing.T) {
	l, _ := listen(t, false, time.Hour)
	waiting := dial(t, l) // Accept never returns this connection.
	defer func() { _ = waiting.Close() }()
	if _, err := waiting.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	eventually.True(t, eventually.Soon, "it is pending", func() error {
		if l.pending.Len() != 1 {
			return errors.New("it is not")
		}
		return nil
	})
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept after Close: %v", err)
	}
	if _, err := waiting.Read(make([]byte, 1)); err == nil {
		t.Error("a connection that was not accepted is still open")
	}
}

func TestProxyProtocol(t *testing.T) {
	const header = "PROXY TCP4 203.0.113.7 10.0.0.1 5000 4160\r\n"
	for name, c := range map[string]struct {
		proxies string
		sent    string
		from    string // empty if the connection is rejected
	}{
		"from a proxy":             {"127.0.0.0/8", header, "203.0.113.7:5000"},
		"a proxy without a header": {"127.0.0.0/8", "hello", ""},
		"from somebody else":       {"10.0.0.0/8", header, "127.0.0.1:"},
	} {
		l, log := listen(t, false, time.Minute, netip.MustParsePrefix(c.proxies))
		for _, secure := range []bool{false, true} {
			nc := dial(t, l)
			if _, err := io.WriteString(nc, c.sent); err != nil {
				t.Fatal(err)
			}
			if c.from == "" {
				if _, err := nc.Read(make([]byte, 1)); err == nil ||
					!strings.Contains(log.String(), "has no PROXY header") {
					t.Errorf("%s: not rejected: %s", name, log.String())
				}
				continue
			}
			if secure && c.proxies == "127.0.0.0/8" {
				go func() { _ = tls.Client(nc, &tls.Config{InsecureSkipVerify: true}).Handshake() }()
			} else if _, err := io.WriteString(nc, "x"); err != nil {
				t.Fatal(err)
			}
			accepted, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			if got := accepted.RemoteAddr().String(); !strings.HasPrefix(got, c.from) {
				t.Errorf("%s: from %s, want %s", name, got, c.from)
			}
			below := accepted
			for {
				upper, ok := below.(interface{ NetConn() net.Conn })
				if !ok {
					break
				}
				below = upper.NetConn()
			}
			if _, ok := below.(*net.TCPConn); !ok {
				t.Errorf("%s: the socket's connection is a %T", name, below)
			}
			_, _ = accepted.Close(), nc.Close()
		}
	}
}

// The timeout ends with the first byte. An nsqd is silent for 15 s at a time.
func TestAcceptedConnectionMayBeIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simnet.New(1).Add("machine", "10.0.0.1").Host()
		below, err := h.Listen("tcp", ":4160")
		if err != nil {
			t.Fatal(err)
		}
		l := New(below, Config{Timeout: time.Second, Logger: slog.New(slog.DiscardHandler)})
		defer func() { _ = l.Close() }()
		client, err := h.DialContext(t.Context(), "tcp", "10.0.0.1:4160")
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(client, "a")
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _, _ = c.Close(), client.Close() }()
		time.Sleep(time.Minute)
		_, _ = io.WriteString(client, "b")
		if _, err := io.ReadFull(c, make([]byte, 2)); err != nil {
			t.Error(err)
		}
	})
}
