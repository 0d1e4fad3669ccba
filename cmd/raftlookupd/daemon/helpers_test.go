package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// soon is how long a test waits for something that should take milliseconds.
const soon = 15 * time.Second

var discard = slog.New(slog.DiscardHandler)

func testConfig(t testing.TB, name string) config.Config {
	t.Helper()
	c := config.Default(name)
	c.TCPAddress = "127.0.0.1:0"
	c.HTTPAddress = "127.0.0.1:0"
	c.BroadcastAddress = "127.0.0.1"
	c.ClusterAddress = "127.0.0.1:0"
	c.GossipAddress = "127.0.0.1:0"
	c.ClusterAdvertiseAddress = "127.0.0.1"
	c.GossipAdvertiseAddress = "127.0.0.1"
	c.DataPath = t.TempDir()
	c.RaftTimeout = 50 * time.Millisecond
	return c
}

// running is a daemon that a test has started.
type running struct {
	*Daemon
	t     testing.TB
	stop  context.CancelFunc
	ended chan error
}

// run runs a daemon that is expected to fail by itself, and returns its error.
func run(t testing.TB, cfg config.Config) error {
	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()
	return New(cfg, discard).Run(ctx)
}

// start runs a daemon on real sockets until the test ends or stops it. It returns when the daemon is ready.
func start(t testing.TB, cfg config.Config) *running {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	r := &running{Daemon: New(cfg, discard), t: t, stop: stop, ended: make(chan error, 1)}
	go func() { r.ended <- r.Run(ctx) }()
	t.Cleanup(r.stopped)
	r.await("the daemon is listening", func() error {
		if r.Addresses().HTTP == "" {
			return errors.New("it has no address")
		}
		return nil
	})
	r.await("the daemon is ready", func() error {
		if code, body := r.get("/readyz"); code != http.StatusOK {
			return fmt.Errorf("%d %s", code, body)
		}
		return nil
	})
	return r
}

// await waits for a condition, and fails the test if the daemon exits first.
func (r *running) await(what string, condition func() error) {
	r.t.Helper()
	eventually.True(r.t, soon, what, func() error {
		select {
		case err := <-r.ended:
			r.ended <- err
			r.t.Fatalf("the daemon has exited: %v", err)
		default:
		}
		return condition()
	})
}

// awaitApplied waits until the nsqds' commands have been applied. A local read waits for them only
// for 250 ms, which a commit can exceed on a busy machine.
func (r *running) awaitApplied() {
	r.t.Helper()
	r.await("no change is pending", func() error {
		return missing(r.scrape(), map[string]string{"raftlookupd_changes_pending": "0"})
	})
}

// stopped stops the daemon, and fails the test unless it exits in time and without an error. It may
// be called more than once.
func (r *running) stopped() {
	r.t.Helper()
	r.stop()
	select {
	case err := <-r.ended:
		if err != nil {
			r.t.Errorf("Run returned %v", err)
		}
		r.ended <- nil
	case <-time.After(soon):
		r.t.Fatal("Run did not return")
	}
}

func (r *running) get(path string) (code int, body string) {
	r.t.Helper()
	return r.request(http.MethodGet, path, "")
}

// post sends a POST request that must succeed.
func (r *running) post(path string) {
	r.t.Helper()
	if code, body := r.send(path, ""); code != http.StatusOK {
		r.t.Fatalf("POST %s: %d %s", path, code, body)
	}
}

// send sends a POST request and returns the response.
func (r *running) send(path, content string) (code int, body string) {
	r.t.Helper()
	return r.request(http.MethodPost, path, content)
}

// request sends an HTTP request on a new connection. If there is no response, it returns 0 and the error's text.
func (r *running) request(method, path, content string) (code int, body string) {
	r.t.Helper()
	request, err := http.NewRequest(method, "http://"+r.Addresses().HTTP+path, strings.NewReader(content))
	if err != nil {
		r.t.Fatal(err)
	}
	client := &http.Client{
		Timeout:   soon,
		Transport: &http.Transport{DialContext: r.host.DialContext, DisableKeepAlives: true},
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	raw, err := io.ReadAll(response.Body)
	if err := errors.Join(err, response.Body.Close()); err != nil {
		r.t.Fatal(err)
	}
	return response.StatusCode, string(raw)
}

// connect opens a connection that is closed when the test ends.
func (r *running) connect(address string) net.Conn {
	r.t.Helper()
	c, err := r.host.DialContext(r.t.Context(), "tcp", address)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = c.Close() })
	return c
}

// nsqd is a connection to the TCP port whose errors fail the test.
type nsqd struct {
	*nsqdconn.Conn
	t testing.TB
}

func (r *running) dial() *nsqd {
	r.t.Helper()
	c := r.connect(r.Addresses().TCP)
	if err := c.SetDeadline(time.Now().Add(soon)); err != nil {
		r.t.Fatal(err)
	}
	return &nsqd{&nsqdconn.Conn{Conn: c, Timeout: soon}, r.t}
}

// identified connects as an nsqd with the given TCP port, and returns the connection and the
// response to IDENTIFY.
func (r *running) identified(port int) (*nsqd, string) {
	r.t.Helper()
	n := r.dial()
	return n, n.say(nsqdconn.Handshake(nsqdconn.Identity("nsqd", port, port+1)))
}

// say sends text and returns the next response.
func (n *nsqd) say(text string) string {
	n.t.Helper()
	response, err := n.Exchange(text)
	if err != nil {
		n.t.Fatalf("after %q: %v", text, err)
	}
	return response
}

func (n *nsqd) ok(command string) {
	n.t.Helper()
	if err := n.ExpectOK(command); err != nil {
		n.t.Fatal(err)
	}
}

// lists reports whether a lookup of the topic includes the nsqd with the given TCP port.
func (r *running) lists(topic string, port int) bool {
	r.t.Helper()
	code, body := r.get("/lookup?topic=" + topic)
	return code == http.StatusOK && strings.Contains(body, fmt.Sprintf(`"tcp_port":%d,`, port))
}

// listening returns a listener on a free port.
func listening(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}
