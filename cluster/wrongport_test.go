package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
)

// A replica that joins a wrong port logs which port that is, and which one is right.
func TestJoinAtAWrongPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		web := serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			_ = json.NewEncoder(w).Encode(r.Status(req.Context()))
		}))

		other := serveHTTP(t, http.NotFoundHandler())

		nsqd := answering(t, "\x00\x00\x00\x12\x00\x00\x00\x01E_BAD_PROTOCOL")
		lookupd := answering(t, "\x00\x00\x00\x02OK")
		newcomer := open(t, joiningAt(t, "127.0.0.1:1"))
		for name, c := range map[string]struct{ address, want string }{
			"HTTP":       {web, "an HTTP port, not a gossip port: join " + r.gossip.Address},
			"other HTTP": {other, "an HTTP port, not a gossip port: gossip is on port 4163"},
			"cluster port": {r.port.Addr().String(),
				"the cluster port of a replica, not a gossip port: join " + r.gossip.Address},
			"nsqd":       {nsqd, "the TCP port of an nsqd, not a gossip port: gossip is on port 4163"},
			"nsqlookupd": {lookupd, "the TCP port of a lookupd, not a gossip port: gossip is on port 4163"},
			"nobody":     {"127.0.0.1:1", "no replica responds at gossip address"},
		} {
			if err := joinError(newcomer, c.address); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: error %v, want %q", name, err, c.want)
			}
		}
		for address, want := range map[string]string{
			r.port.Addr().String(): "the cluster port of a replica, not a gossip port: join " +
				r.gossip.Address,
			"no..name:4163": "no..name has no IP address", // which no name server is asked for
		} {
			wrong := open(t, joiningAt(t, address))
			eventually.True(t, eventually.Soon, "what is wrong with -join is in the status", func() error {
				if s := wrong.Status(t.Context()); !strings.Contains(s.WaitingFor, want) {
					return errors.New(s.WaitingFor)
				}
				return nil
			})
		}
	})
}

// answering returns the address of a server that gives each client the same answer, and hangs up.
func answering(t *testing.T, answer string) string {
	l := listen(t)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 4096))
			_, _ = fmt.Fprint(c, answer)
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

func joiningAt(t *testing.T, address string) Config {
	cfg := testConfig(t)
	cfg.Name, cfg.BootstrapExpect, cfg.Gossip.Join = "r2", 0, []string{address}
	return cfg
}

// Connections of other programs to the cluster port are logged with what they are, once a minute at most.
func TestStrangersAtTheClusterPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var log output.Text
		cfg := testConfig(t)
		cfg.Logger = log.Logger()
		r := openReady(t, cfg)
		h, _ := newHost(t)
		for i := range 50 {
			c, err := h.DialContext(t.Context(), "tcp", r.port.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			if i%2 == 0 {
				_, _ = fmt.Fprint(c, "GET / HTTP/1.1\r\n\r\n")
				_ = c.SetReadDeadline(time.Now().Add(eventually.Soon))
				_, _ = c.Read(make([]byte, 1)) // until it is refused
			} else { // with a reset; its error has the client's port
				_, _ = fmt.Fprint(c, "R")
				_ = c.(host.TCPConn).SetLinger(0)
			}
			_ = c.Close()
		}
		log.AwaitLine(t, "rejected a connection", "an HTTP request")
		if n := strings.Count(log.String(), "cluster port: rejected"); n != 1 {
			t.Errorf("%d lines:\n%s", n, log.String())
		}
	})
}

// serveHTTP returns the address of an HTTP server on a new machine.
func serveHTTP(t *testing.T, handler http.Handler) string {
	l, server := listen(t), &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return l.Addr().String()
}
