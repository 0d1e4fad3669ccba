package daemon

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/simnet"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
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

// machine is where a test runs its daemons and their clients.
type machine struct {
	t    testing.TB
	host host.Host
}

// inBubble runs a test in virtual time, on a simulated machine. Tests that wait for a timeout use it. The others use
// real sockets.
func inBubble(t *testing.T, test func(*testing.T, machine)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(30 * time.Second) }) // memberlist's probes outlive the daemon.
		test(t, machine{t: t, host: simnet.New(1).Add("machine", "10.0.0.1").Host()})
	})
}

// start is like machine.start on the real machine.
func start(t testing.TB, cfg config.Config) *running {
	t.Helper()
	return machine{t: t}.start(cfg)
}

// run is like machine.run on the real machine.
func run(t testing.TB, cfg config.Config) error { return machine{t: t}.run(cfg) }

// running is a daemon that a test has started.
type running struct {
	*Daemon
	t     testing.TB
	stop  context.CancelFunc
	ended chan error
}

func (m machine) daemon(cfg config.Config) *Daemon { return NewOn(m.host, cfg, discard) }

// run runs a daemon that is expected to fail by itself, and returns its error.
func (m machine) run(cfg config.Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()
	return m.daemon(cfg).Run(ctx)
}

// launch runs a daemon until the test ends or stops it. It returns as soon as the daemon is listening.
func (m machine) launch(d *Daemon) *running {
	m.t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	r := &running{Daemon: d, t: m.t, stop: stop, ended: make(chan error, 1)}
	go func() { r.ended <- r.Run(ctx) }()
	m.t.Cleanup(r.stopped)
	r.await("the daemon is listening", func() error {
		if r.Addresses().HTTP == "" {
			return errors.New("it has no address")
		}
		return nil
	})
	return r
}

// start is like launch, but returns only when the daemon is ready.
func (m machine) start(cfg config.Config) *running {
	m.t.Helper()
	r := m.launch(m.daemon(cfg))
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

// nsqd is a client of the TCP protocol.
type nsqd struct {
	net.Conn
	t testing.TB
}

func (r *running) dial() *nsqd {
	r.t.Helper()
	c := r.connect(r.Addresses().TCP)
	if err := c.SetDeadline(time.Now().Add(soon)); err != nil {
		r.t.Fatal(err)
	}
	return &nsqd{c, r.t}
}

// identified connects as an nsqd with the given TCP port, and returns the connection and the
// response to IDENTIFY.
func (r *running) identified(port int) (*nsqd, string) {
	r.t.Helper()
	n := r.dial()
	body := fmt.Sprintf(`{"broadcast_address":"nsqd","tcp_port":%d,"http_port":%d,"version":"1.3.0","hostname":"h"}`,
		port, port+1)
	return n, n.say("  V1IDENTIFY\n" + string(binary.BigEndian.AppendUint32(nil, uint32(len(body)))) + body)
}

// say sends text and returns the next response.
func (n *nsqd) say(text string) string {
	n.t.Helper()
	if _, err := io.WriteString(n, text); err != nil {
		n.t.Fatal(err)
	}
	var size [4]byte
	if _, err := io.ReadFull(n, size[:]); err != nil {
		n.t.Fatalf("after %q: %v", text, err)
	}
	body := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(n, body); err != nil {
		n.t.Fatal(err)
	}
	return string(body)
}

func (n *nsqd) ok(command string) {
	n.t.Helper()
	if got := n.say(command + "\n"); got != "OK" {
		n.t.Fatalf("%s: %s", command, got)
	}
}

// lists reports whether a lookup of the topic includes the nsqd with the given TCP port.
func (r *running) lists(topic string, port int) bool {
	r.t.Helper()
	code, body := r.get("/lookup?topic=" + topic)
	return code == http.StatusOK && strings.Contains(body, fmt.Sprintf(`"tcp_port":%d,`, port))
}

// listening returns a listener on a free port.
func (m machine) listening() net.Listener {
	m.t.Helper()
	l, err := m.host.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { _ = l.Close() })
	return l
}
