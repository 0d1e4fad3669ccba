package wire

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// StatsPath is where a replica answers with its Stats.
	StatsPath = "/standing"
	// CallTimeout bounds each call but Client.Post. See Book.ScaleTimeout.
	CallTimeout = 500 * time.Millisecond
	// requestLimit bounds the request of a call whose caller has stopped to wait.
	requestLimit = 3 * time.Second
	// maxAnswer bounds the body of an answer, in bytes.
	maxAnswer = 64 << 10
	// serverTimeout bounds a request at the Server. It is longer than any takes.
	serverTimeout = 10 * time.Second
)

// Server answers calls of other replicas. It is a net.Listener for their connections; the caller must run
// HTTP.Serve(server).
type Server struct {
	*sublistener
	HTTP *http.Server
}

// NewServer returns a Server for the calls that come in at p. It must be called before p.Serve.
func NewServer(p *Port, h http.Handler, log *slog.Logger) *Server {
	return &Server{
		sublistener: p.listen(KindCall, p.Listener.Addr()),
		HTTP: &http.Server{
			Handler:           h,
			ConnContext:       p.withCaller,
			ReadHeaderTimeout: p.Book.ScaleTimeout(greetingTimeout),
			IdleTimeout:       time.Minute,
			MaxHeaderBytes:    16 << 10,
			ReadTimeout:       serverTimeout,
			WriteTimeout:      serverTimeout,
			ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		},
	}
}

// Client calls other replicas by HTTP over the cluster port. It records in the peers.Table which of
// them answer. Its methods take the id of a replica, and block for CallTimeout at most, apart from
// Post.
type Client struct {
	port      *Port
	HTTP      *http.Client // has requestLimit
	unbounded *http.Client // has no timeout
}

// NewClient returns a Client that dials through p.
func NewClient(p *Port) Client {
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, host string) (net.Conn, error) {
			id, _, err := net.SplitHostPort(host)
			if err != nil {
				return nil, err
			}
			return p.Reach(ctx, KindCall, id)
		},
		MaxIdleConnsPerHost: maxIdleConns,
		IdleConnTimeout:     30 * time.Second,
	}
	return Client{
		port:      p,
		HTTP:      &http.Client{Timeout: p.Book.ScaleTimeout(requestLimit), Transport: transport},
		unbounded: &http.Client{Transport: transport},
	}
}

// Stats returns the peers.Stats of a replica. Its field About has those of the replicas with the
// ids in about, if the replica has heard them lately.
func (c Client) Stats(ctx context.Context, id string, about ...string) (peers.Stats, error) {
	var s peers.Stats
	path := StatsPath
	if len(about) > 0 {
		path += "?about=" + strings.Join(about, ",")
	}
	body, err := c.Get(ctx, id, path)
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(body, &s); err != nil {
		return s, fmt.Errorf("read the Raft statistics of replica %.8s…: %w", id, err)
	}
	return s, nil
}

// GetEach asks the replicas with the given ids for the JSON at a path. The result lacks those that
// fail, such as a replica of a release that does not know the path.
func GetEach[T any](ctx context.Context, c Client, ids []string, path string) map[string]T {
	return await.AnswersOf(ids, func(id string) (a T, err error) {
		body, err := c.Get(ctx, id, path)
		if err != nil {
			return a, err
		}
		return a, json.Unmarshal(body, &a)
	})
}

// Number returns the decimal number that a replica answers at a path.
func (c Client) Number(ctx context.Context, id, path string) (uint64, error) {
	body, err := c.Get(ctx, id, path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(body), 10, 64)
}

// Post sends a body, and returns the body of the answer. It blocks until the answer is there or the context ends.
func (c Client) Post(ctx context.Context, id, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+id+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := c.unbounded.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(resp.Status)
	}
	return io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
}

// Get returns the body that a replica answers at a path. Any status but 200 is an error.
func (c Client) Get(ctx context.Context, id, path string) ([]byte, error) {
	a, err := c.call(ctx, id, path)
	if err != nil {
		return nil, fmt.Errorf("ask replica %.8s…: %w", id, err)
	}
	return a.body, a.refusal(id)
}

// answer is the answer to a call.
type answer struct {
	*http.Response // its body is closed
	body           []byte
}

// refusal returns an error for any status but 200.
func (a answer) refusal(id string) error {
	if a.StatusCode == http.StatusOK {
		return nil
	}
	return fmt.Errorf("ask replica %.8s…: %s", id, a.Status)
}

// call requests a path of a replica, and records in the book whether it answers. It blocks for
// CallTimeout at most. The request goes on after that, because without it the connection would
// close, and the next call would need four round trips again.
func (c Client) call(ctx context.Context, id, path string) (a answer, err error) {
	begun := time.Now()
	done := make(chan struct{})
	var late answer
	var failed error
	c.port.Go(func() {
		defer close(done)
		if late, failed = c.request(id, path); failed != nil {
			c.port.Book.Failed(id, begun, failureOf(failed))
		} else {
			c.port.Book.Heard(id)
		}
	})
	ctx, cancel := context.WithTimeout(ctx, c.port.Book.ScaleTimeout(CallTimeout))
	defer cancel()
	select {
	case <-done:
		return late, failed
	case <-ctx.Done():
		c.port.Book.Failed(id, begun, failureOf(ctx.Err()))
		return answer{}, ctx.Err()
	}
}

// request requests a path of a replica, and reads the whole answer.
func (c Client) request(id, path string) (answer, error) {
	ctx := context.Background()
	if strings.HasPrefix(path, StatsPath) || strings.HasPrefix(path, ReadIndexPath) { // which are answered at once
		ctx = timed(ctx, c.port.Book, id)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+id+path, nil)
	if err != nil {
		return answer{}, err
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return answer{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return answer{resp, body}, err
}

// timed returns a context that makes an HTTP call to a replica record its round trip. The time to
// connect does not count.
func timed(ctx context.Context, b *peers.Table, id string) context.Context {
	begun := time.Now()
	var connected atomic.Int64 // since begun; the hooks run in several goroutines
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:              func(httptrace.GotConnInfo) { connected.Store(int64(time.Since(begun))) },
		GotFirstResponseByte: func() { b.NoteRoundTrip(id, time.Since(begun)-time.Duration(connected.Load())) },
	})
}

// Close closes idle connections.
func (c Client) Close() { c.HTTP.CloseIdleConnections() }

const (
	// ReadIndexPath is where a leader answers with the index that a read must have applied.
	ReadIndexPath = "/read-index"
	// AgeHeader holds the age of the leader's answer in microseconds.
	AgeHeader = "X-Raftlookup-Age-Us"
	// MaxAge is the greatest age that is accepted.
	MaxAge = time.Hour
)

// FreshIndex asks a leader for the index that a read of level leader must have applied. age is how
// long ago the leader was last confirmed. answered reports whether the replica answered at all.
func (c Client) FreshIndex(ctx context.Context, id string) (index uint64, age time.Duration, answered bool, err error) {
	a, err := c.call(ctx, id, ReadIndexPath+"?level="+consistency.Leader.String())
	if err != nil {
		return 0, 0, false, err
	}
	if err := a.refusal(id); err != nil {
		return 0, 0, true, err
	}
	if text := a.Header.Get(AgeHeader); text != "" {
		us, err := strconv.ParseInt(text, 10, 64)
		if err != nil || us < 0 || us > MaxAge.Microseconds() {
			return 0, 0, true, fmt.Errorf("the answer of replica %.8s… is of age %q", id, text)
		}
		age = time.Duration(us) * time.Microsecond
	}
	index, err = strconv.ParseUint(string(a.body), 10, 64)
	return index, age, true, err
}

// AdmissionPath is where a replica asks why it is not part of the cluster yet. See AdmissionAnswer.
const AdmissionPath = "/admission"

// AdmissionAnswer tells a replica why it is not part of the cluster yet.
type AdmissionAnswer struct {
	Leader  string `json:"leader"`            // id of the leader, "" for none
	Name    string `json:"name"`              // name of the leader
	Refused string `json:"refused,omitempty"` // why the leader refuses the replica, "" unless it does
	Delayed string `json:"delayed,omitempty"` // what the leader waits for, "" for nothing
}

// sublistener is a net.Listener for one kind of connections of a Port. Closing it does not close the port.
type sublistener struct {
	addr  net.Addr
	conns chan net.Conn
	ended chan struct{}
	once  sync.Once
}

// listen returns the listener of a kind. It must be called before Serve.
func (p *Port) listen(kind byte, addr net.Addr) *sublistener {
	s := &sublistener{addr: addr, conns: make(chan net.Conn), ended: make(chan struct{})}
	p.Handle[kind] = func(c net.Conn, _ Peer) {
		select {
		case s.conns <- c:
		case <-s.ended:
			_ = c.Close()
		case <-p.running.Done(): // After a failed start nobody accepts the connection.
			_ = c.Close()
		}
	}
	return s
}

// Accept implements net.Listener.
func (s *sublistener) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.ended:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (s *sublistener) Close() error {
	s.once.Do(func() { close(s.ended) })
	return nil
}

// Addr implements net.Listener.
func (s *sublistener) Addr() net.Addr { return s.addr }
