package daemon

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// refused returns the number of connections that a port has rejected because of a rule.
func (r *running) refused(port, rule string) int {
	for _, v := range r.counters.List() {
		if v.Values == [2]string{strings.ToLower(port), rule} {
			return int(v.Count)
		}
	}
	return 0
}

// halfOpen opens n connections to a port and sends only text on each. It waits until the rule has
// rejected the expected number of them, which must happen before the handshake timeout, and returns
// the rest.
func (r *running) halfOpen(port, rule string, n, refused int, text string) (kept []net.Conn) {
	r.t.Helper()
	address := map[string]string{"HTTP": r.Addresses().HTTP, "TCP": r.Addresses().TCP}[port]
	before := r.refused(port, rule)
	var all []net.Conn
	for range n {
		c := r.connect(address)
		_, _ = io.WriteString(c, text) // A rejected connection may already be closed.
		all = append(all, c)
	}
	eventually.True(r.t, handshakeTimeout, "the others are refused", func() error {
		if n := r.refused(port, rule) - before; n != refused {
			return fmt.Errorf("%s has refused %d connections by %s, want %d", port, n, rule, refused)
		}
		return nil
	})
	for _, c := range all {
		_ = c.SetReadDeadline(time.Now().Add(time.Millisecond))
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			kept = append(kept, c)
		}
	}
	if len(kept) != n-refused {
		r.t.Errorf("%s: %d of %d connections are open, want %d", port, len(kept), n, n-refused)
	}
	return kept
}

// beginning holds the first bytes of a TLS handshake.
const beginning = "\x16\x03\x01\x02"

func TestHalfOpenHandshakesCount(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		c := withCertificate(t, testConfig(t, "r1"))
		c.Security.MaxConnectionsPerAddress = 10
		r := m.start(c)
		for _, port := range []string{"HTTP", "TCP"} {
			for _, c := range r.halfOpen(port, "max-connections-per-address", 100, 90, beginning) {
				_ = c.Close()
			}
		}
		eventually.True(t, soon, "there is room again", func() error {
			if code, body := r.get("/ping"); code != http.StatusOK {
				return errors.New(body)
			}
			return nil
		})
	})
}

func TestHalfOpenHandshakesBehindAProxyCount(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		c := withCertificate(t, testConfig(t, "r1"))
		c.Security.MaxConnections = 20
		c.Security.MaxConnectionsPerAddress = 5
		c.Security.ProxyProtocolFrom = []string{"127.0.0.0/8"}
		r := m.start(c)
		header := func(client int) string {
			return fmt.Sprintf("PROXY TCP4 203.0.113.%d 10.0.0.1 5000 4160\r\n%s", client, beginning)
		}
		for client := range 2 {
			r.halfOpen("TCP", "max-connections-per-address", 15, 10, header(client))
		}
		// These connections send no header, so only the overall limit applies. Ten connections are
		// already open.
		r.halfOpen("TCP", "max-connections", 30, 20, "")
	})
}

// An nsqd over the limit gets an error response. Both nsqd connections and blocking reads count
// until they close.
func TestConnectionsCountUntilTheyClose(t *testing.T) {
	c := testConfig(t, "r1")
	c.Security.MaxConnections = 1
	r := start(t, c)
	first, _ := r.identified(4150)
	second := r.dial()
	if answer, _ := io.ReadAll(second); !bytes.Contains(answer, []byte("E_UNAVAILABLE not accepting connections")) {
		t.Errorf("a second nsqd: %q", answer)
	}
	_ = first.Close()
	eventually.True(t, soon, "an nsqd is accepted after the first has ended", func() error {
		n := r.dial()
		defer func() { _ = n.Close() }()
		if _, err := io.WriteString(n, "  V1PING\n"); err != nil {
			return err
		}
		answer := make([]byte, 6)
		if _, err := io.ReadFull(n, answer); err != nil || string(answer[4:]) != "OK" {
			return fmt.Errorf("%q, %w", answer, err)
		}
		return nil
	})
	poll, err := net.Dial("tcp", r.Addresses().HTTP)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(poll, "GET /topics?index=1000&wait=1m HTTP/1.1\r\nHost: h\r\n\r\n")
	eventually.True(t, soon, "the waiting read is the only connection", func() error {
		if code, _ := r.get("/ping"); code != 0 {
			return errors.New("another one is accepted")
		}
		return nil
	})
	_ = poll.Close()
	eventually.True(t, soon, "a request is accepted after that", func() error {
		if code, body := r.get("/ping"); code != http.StatusOK {
			return errors.New(body)
		}
		return nil
	})
}
