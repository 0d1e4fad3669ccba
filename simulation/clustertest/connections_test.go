package clustertest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

const (
	// handshakeTimeout is how long a client may take for its TLS handshake.
	handshakeTimeout = 5 * time.Second
	// partialHandshake holds the first bytes of a TLS handshake.
	partialHandshake = "\x16\x03\x01\x02"
)

// startWithCertificate is like startOne for a replica that offers TLS to its clients.
func (w *world) startWithCertificate(flags ...string) replica {
	files := certstest.New(w.T, "ca").Replica(w.T)
	return w.startOne(append(flags, "-tls-cert="+files.Cert, "-tls-key="+files.Key)...)
}

// rejections returns the number of connections that a port has rejected because of a rule.
func (w *world) rejections(r replica, port, rule string) int {
	for line := range strings.Lines(w.metrics(r)) {
		if containsAll(line, "raftlookupd_limit_rejections_total{", strconv.Quote(port), strconv.Quote(rule)) {
			n, err := strconv.Atoi(strings.Fields(line)[1])
			w.Must(err)
			return n
		}
	}
	return 0
}

// halfOpen opens n connections to a port and sends only text on each. It waits until the rule has
// rejected the expected number of them, which must happen before the handshake timeout, and returns
// the rest.
func (w *world) halfOpen(
	from *simnet.Machine,
	r replica,
	port, rule string,
	n, rejected int,
	text string,
) (kept []net.Conn) {
	address := map[string]string{"http": r.HTTPAddress(), "tcp": r.TCPAddress()}[port]
	before := w.rejections(r, port, rule)
	var all []net.Conn
	for range n {
		c := w.dial(from, address)
		_ = c.Send(text) // A rejected connection may already be closed.
		all = append(all, c)
	}
	w.AwaitWithin(handshakeTimeout, "the others are rejected", func() error {
		if n := w.rejections(r, port, rule) - before; n != rejected {
			return fmt.Errorf("%s has rejected %d connections by %s, want %d", port, n, rule, rejected)
		}
		return nil
	})
	for _, c := range all {
		_ = c.SetReadDeadline(time.Now().Add(time.Millisecond))
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			kept = append(kept, c)
		}
	}
	if len(kept) != n-rejected {
		w.Errorf("%s: %d of %d connections are open, want %d", port, len(kept), n, n-rejected)
	}
	return kept
}

func TestHalfOpenHandshakesCount(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startWithCertificate("-max-connections-per-address=10")
		client := w.AddMachine("client")
		for _, port := range []string{"http", "tcp"} {
			for _, c := range w.halfOpen(client, r, port, "max-connections-per-address", 100, 90, partialHandshake) {
				_ = c.Close()
			}
		}
		w.Await("there is room again", func() error {
			_, err := w.NewClient(client, r).Get("/ping")
			return err
		})
		w.stop(r)
	})
}

func TestHalfOpenHandshakesBehindAProxyCount(t *testing.T) {
	simulate(t, func(w *world) {
		proxy := w.AddMachine("proxy")
		r := w.startWithCertificate("-max-connections=20", "-max-connections-per-address=5",
			fmt.Sprintf("-proxy-protocol-from=%s/32", proxy.Addr()))
		for client := range 2 {
			header := fmt.Sprintf("PROXY TCP4 203.0.113.%d 10.0.0.1 5000 4160\r\n", client)
			w.halfOpen(proxy, r, "tcp", "max-connections-per-address", 15, 10, header+partialHandshake)
		}
		// These connections send no header, so only the overall limit applies. Ten connections are
		// already open.
		w.halfOpen(proxy, r, "tcp", "max-connections", 30, 20, "")
		w.stop(r)
	})
}

func TestOnlyNsqdsOfTheAllowedNetworksConnect(t *testing.T) {
	simulate(t, func(w *world) {
		w.nsqds[1], w.nsqds[2] = w.AddMachine("nsqd-1"), w.AddMachine("nsqd-2")
		r := w.startOne(fmt.Sprintf("-allow-nsqd=%s/32,%s/32", w.nsqds[1].Addr(), w.nsqds[2].Addr()))
		w.connect(r, 1, "REGISTER jobs")
		w.connect(r, 2, "REGISTER other")
		w.checkRejectsNsqds(r)
		w.checkTopics(r, "jobs", "other") // The rejected machine may still use HTTP.
	})
}

// A load balancer's TCP check sends nothing, so a replica that rejects nsqds must not wait for an IDENTIFY.
func TestReplicaThatHasLeftClosesNewConnections(t *testing.T) {
	simulate(t, func(w *world) {
		r := follower(w.startCluster(3))
		w.Must(r.Post("/cluster/leave"))
		time.Sleep(5 * time.Second)
		c := w.dial(w.Operator, r.TCPAddress()).Conn
		w.Must(c.SetReadDeadline(time.Now().Add(time.Second)))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			w.Errorf("the client got %v, want EOF", err)
		}
	})
}
