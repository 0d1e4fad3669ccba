package httpapi

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/output"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is the timeout for anything that should happen immediately.
const patience = eventually.Soon

// fakeReplica is a single-replica cluster without a log, which applies each change immediately. It
// acts as the leader unless a test sets leader or contact.
type fakeReplica struct {
	Operations // nil unless a test sets it

	mu       sync.Mutex
	registry *fsm.Registry
	index    uint64
	number   uint64
	millis   int64         // the time of the next entries
	proposed []fsm.Change  // without their requesters
	asked    fsm.Requester // the requester of the last proposed change

	// Set before serving.
	readErr, changeErr, fingerprintErr error
	notReady, waitsFor                 string
	status                             func(context.Context) api.Status
	onRead, onChange                   func(context.Context) error
	onFresh                            func(context.Context, consistency.Level) error // called for all levels but local
	onFreshAsOf                        func()
	leader                             string
	contact                            time.Duration // the age of its state; negative for unknown
}

func newFakeReplica(t testing.TB) *fakeReplica {
	t.Helper()
	f := &fakeReplica{registry: fsm.New()}
	f.apply(t, fsm.OpenReplica("r1"))
	return f
}

// apply applies one change and returns its number.
func (f *fakeReplica) apply(t testing.TB, c fsm.Change) uint64 {
	t.Helper()
	number, err := f.applyChange(c)
	if err != nil {
		t.Fatalf("apply %+v: %v", c, err)
	}
	return number
}

func (f *fakeReplica) applyChange(c fsm.Change) (uint64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.index++
	f.number++
	h := fsm.Header{Replica: "id1", Incarnation: 1, First: f.number}
	if f.registry.State().Format() < fsm.KindAskedBy.Format() {
		c = c.AskedBy(fsm.Requester{})
	}
	change := fsm.AppendChange(nil, &c)
	outcome, err := f.registry.ApplyAt(f.millis, f.index, h.AppendEntry(nil, 1, change))
	if err != nil {
		return 0, err
	}
	if outcome.Err != nil {
		return 0, outcome.Err
	}
	return f.number, outcome.Result(f.number)
}

func (f *fakeReplica) ReadFresh(ctx context.Context, level consistency.Level, topic string) (*fsm.State, error) {
	if f.onFresh != nil && level != consistency.Local {
		if err := f.onFresh(ctx, level); err != nil {
			return nil, err
		}
	}
	if f.onRead != nil {
		if err := f.onRead(ctx); err != nil {
			return nil, err
		}
	}
	return f.registry.State(), f.readErr
}

func (f *fakeReplica) Change(ctx context.Context, c fsm.Change) error {
	f.mu.Lock()
	plain := c
	plain.By = fsm.Requester{}
	f.proposed, f.asked = append(f.proposed, plain), c.By
	f.mu.Unlock()
	if f.onChange != nil {
		if err := f.onChange(ctx); err != nil {
			return err
		}
	}
	if f.changeErr != nil {
		return f.changeErr
	}
	_, err := f.applyChange(c)
	return err
}

func (f *fakeReplica) ReadyForLookups() (bool, string) { return f.Ready() }

func (f *fakeReplica) Ready() (bool, string) { return f.notReady == "", f.notReady }

func (f *fakeReplica) WaitingFor() string { return f.waitsFor }

func (f *fakeReplica) Status(ctx context.Context) api.Status { return f.status(ctx) }

func (f *fakeReplica) Fingerprint(_ context.Context, index uint64) (uint64, fsm.Fingerprint, error) {
	if f.fingerprintErr != nil {
		return 0, fsm.Fingerprint{}, f.fingerprintErr
	}
	state := f.registry.State()
	if index == 0 {
		return state.Index(), state.Fingerprint(), nil
	}
	fp, err := f.registry.FingerprintAt(index)
	return index, fp, err
}

// takeProposed returns the changes proposed since the last call.
func (f *fakeReplica) takeProposed() []fsm.Change {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.proposed
	f.proposed = nil
	return p
}

func (f *fakeReplica) Position() (applied uint64, cluster, leader string, lastContact time.Duration) {
	return f.registry.State().Index(), "0123456789abcdef", f.leader, f.contact
}

func (f *fakeReplica) FreshAsOf() time.Time {
	if f.onFreshAsOf != nil {
		f.onFreshAsOf()
	}
	if f.contact < 0 {
		return time.Time{}
	}
	return time.Now().Add(-f.contact)
}

func (f *fakeReplica) OverlayOutdated() (time.Time, bool) { return time.Time{}, false }

func (f *fakeReplica) Confirm(ctx context.Context) error {
	_, err := f.ReadFresh(ctx, consistency.Linearizable, "")
	return err
}

func (f *fakeReplica) UsesView() bool { return false }

func (f *fakeReplica) CannotCommit() bool { return false }

func (f *fakeReplica) HasPartialView() bool { return false }

func (f *fakeReplica) Watch(keys ...fsm.WatchKey) *fsm.Watcher { return f.registry.Watch(keys...) }

func (f *fakeReplica) LastUpdate(k fsm.SessionKey) time.Time {
	if k.Replica != "id1" {
		return time.Time{}
	}
	return time.Unix(1700000000, int64(k.Number))
}

func (f *fakeReplica) Tombstone(id uint64) (since, until time.Time) {
	return time.Unix(1600000000, int64(id)), time.Now().Add(time.Minute)
}

func newLog(level slog.Level) (*slog.Logger, *output.Text) {
	b := &output.Text{}
	return slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{Level: level})), b
}

// running is a Server that listens on its own port and is closed when the test ends.
type running struct {
	*Server
	addr   string
	served chan error // what Serve returned
}

func start(t *testing.T, cfg Config) *running {
	t.Helper()
	s := startServer(t, cfg)
	t.Cleanup(s.shut)
	return s
}

// shut closes the server.
func (s *running) shut() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_ = s.Close(ctx)
}

// startServer is like start, but the caller must close the server.
func startServer(t testing.TB, cfg Config) *running {
	t.Helper()
	l, err := hostOf(t).Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &running{Server: New(cfg), addr: l.Addr().String(), served: make(chan error, 1)}
	go func() { s.served <- s.Serve(l) }()
	return s
}

// client is a raw connection, which lets tests check every byte.
type client struct {
	t testing.TB
	net.Conn
}

func dial(t testing.TB, addr string) client {
	t.Helper()
	conn, err := hostOf(t).DialContext(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	return client{t, conn}
}

func (c client) send(text string) {
	c.t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		c.t.Fatalf("send: %v", err)
	}
}

// closeWrite half-closes the connection.
func (c client) closeWrite() {
	c.t.Helper()
	if err := c.Conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
		c.t.Fatal(err)
	}
}

// receive reads until the server closes the connection. A reset counts as a close, because a client
// may get one while it is still sending.
func (c client) receive() string {
	c.t.Helper()
	b, err := io.ReadAll(c)
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		c.t.Fatalf("the server did not close the connection; received %q", b)
	}
	return string(b)
}

// ownLines matches the headers that vary between responses or that nsqlookupd does not send.
var ownLines = regexp.MustCompile(`(Date|Etag|Cache-Control|X-Raftlookup-[A-Za-z-]*): [^\r]*\r\n`)

// closeAfter503 serves to move the Connection header of a 503 to the end. net/http puts that header first
// if only the handler asks for it, and last if keep-alives are off too.
var closeAfter503 = regexp.MustCompile(`^(HTTP/1.1 503 .*\n)(Connection: close\r\n)((?:[^\r]+\r\n)*)`)

// exchange sends a request on a new connection and returns the response without ownLines. line is
// the request line without the HTTP version.
func exchange(t testing.TB, addr, line, body string) string {
	t.Helper()
	c := dial(t, addr)
	request := line + " HTTP/1.1\r\nHost: h\r\nConnection: close\r\n"
	if body != "" {
		request += "Transfer-Encoding: chunked\r\n\r\n" + body
	} else {
		request += "\r\n"
	}
	c.send(request)
	return closeAfter503.ReplaceAllString(ownLines.ReplaceAllString(c.receive(), ""), "$1$3$2")
}

// bodyOf returns the body of a response that is not chunked.
func bodyOf(t testing.TB, response string) string {
	t.Helper()
	_, body, ok := strings.Cut(response, "\r\n\r\n")
	if !ok {
		t.Fatalf("no end of header in %q", response)
	}
	return body
}

// receive returns the next value from c, and fails the test if none arrives in time.
func receive[T any](t testing.TB, c <-chan T, what string) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(patience):
		t.Fatalf("timed out waiting for %s", what)
		panic("unreachable")
	}
}

// unchunk returns the body of a response, whether or not it is chunked.
func unchunk(t testing.TB, response string) string {
	t.Helper()
	resp, err := http.ReadResponse(bufio.NewReader(strings.NewReader(response)), nil)
	if err != nil {
		t.Fatalf("read response: %v in %q", err, response)
	}
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("read body: %v", err)
	}
	return string(b)
}
