package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// StatsPath is where a replica answers with its Stats.
	StatsPath = "/standing"
	// CallTimeout bounds each call but Client.Post. See Book.ScaleTimeout.
	CallTimeout = 500 * time.Millisecond
	// requestTimeout bounds the request of a call whose caller has stopped to wait.
	requestTimeout = 3 * time.Second
	// maxResponse bounds the body of an answer, in bytes.
	maxResponse = 64 << 10
	// maxIdleConns is the number of idle connections that a Client keeps per replica.
	maxIdleConns = 4
)

// Client calls other replicas, which its methods identify by ID. It records in the peer table whether
// they respond. It is safe for concurrent use.
type Client struct {
	port  *port.Port
	peers *peers.Table
	// bounded times out after requestTimeout, and unbounded never does. They share their connections.
	bounded   *http.Client
	unbounded *http.Client
	wg        await.Group

	// batchLost is when a forwarded batch last failed to arrive, or nil if one has had a result since.
	batchLost atomic.Pointer[time.Time]
}

// NewClient returns a Client that dials through p. The caller must call Close.
func NewClient(p *port.Port, table *peers.Table) *Client {
	return newClient(p, table, &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			id, _, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			return p.Dial(ctx, port.KindCall, id)
		},
		MaxIdleConnsPerHost: maxIdleConns,
		IdleConnTimeout:     30 * time.Second,
	})
}

// NewClientWithTransport returns a Client that sends its HTTP requests through rt, with the replica's
// ID as the host. It has no cluster port, so DialLeader, GiveKeys and AskKeys must not be called.
func NewClientWithTransport(rt http.RoundTripper, table *peers.Table) *Client {
	return newClient(nil, table, rt)
}

func newClient(p *port.Port, table *peers.Table, rt http.RoundTripper) *Client {
	return &Client{
		port:      p,
		peers:     table,
		bounded:   &http.Client{Timeout: table.ScaleTimeout(requestTimeout), Transport: rt},
		unbounded: &http.Client{Transport: rt},
	}
}

// Close waits for the Client's goroutines, and closes its idle connections. Close the port first, so
// that requests in flight fail immediately.
func (c *Client) Close() {
	c.wg.Wait()
	c.bounded.CloseIdleConnections()
}

// Stats returns the peers.Stats of a replica. Its field About has those of the replicas with the
// ids in about, if the replica has heard them lately.
func (c *Client) Stats(ctx context.Context, id string, about ...string) (peers.Stats, error) {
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
func GetEach[T any](ctx context.Context, c *Client, ids []string, path string) map[string]T {
	return await.AnswersOf(ids, func(id string) (a T, err error) {
		body, err := c.Get(ctx, id, path)
		if err != nil {
			return a, err
		}
		return a, json.Unmarshal(body, &a)
	})
}

// Number returns the decimal number that a replica answers at a path.
func (c *Client) Number(ctx context.Context, id, path string) (uint64, error) {
	body, err := c.Get(ctx, id, path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(body), 10, 64)
}

// Post sends a body, and returns the body of the answer. It blocks until the answer is there or the context ends.
func (c *Client) Post(ctx context.Context, id, path string, body []byte) ([]byte, error) {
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
	return io.ReadAll(io.LimitReader(resp.Body, maxResponse))
}

// Get returns the body that a replica answers at a path. Any status but 200 is an error.
func (c *Client) Get(ctx context.Context, id, path string) ([]byte, error) {
	a, err := c.call(ctx, id, path)
	if err != nil {
		return nil, fmt.Errorf("ask replica %.8s…: %w", id, err)
	}
	return a.body, a.err(id)
}

// answer is the answer to a call.
type response struct {
	*http.Response // its body is closed
	body           []byte
}

// refusal returns an error for any status but 200.
func (a response) err(id string) error {
	if a.StatusCode == http.StatusOK {
		return nil
	}
	return fmt.Errorf("ask replica %.8s…: %s", id, a.Status)
}

// call requests a path of a replica, and records in the book whether it answers. It blocks for
// CallTimeout at most. The request goes on after that, because without it the connection would
// close, and the next call would need four round trips again.
func (c *Client) call(ctx context.Context, id, path string) (a response, err error) {
	begun := time.Now()
	done := make(chan struct{})
	var late response
	var failed error
	c.wg.Go(func() {
		defer close(done)
		if late, failed = c.request(id, path); failed != nil {
			c.peers.Failed(id, begun, port.FailureOf(failed))
		} else {
			c.peers.Heard(id)
		}
	})
	ctx, cancel := context.WithTimeout(ctx, c.peers.ScaleTimeout(CallTimeout))
	defer cancel()
	select {
	case <-done:
		return late, failed
	case <-ctx.Done():
		c.peers.Failed(id, begun, port.FailureOf(ctx.Err()))
		return response{}, ctx.Err()
	}
}

// request requests a path of a replica, and reads the whole answer.
func (c *Client) request(id, path string) (response, error) {
	ctx := context.Background()
	if strings.HasPrefix(path, StatsPath) || strings.HasPrefix(path, ReadIndexPath) { // which are answered at once
		ctx = withRoundTripTimer(ctx, c.peers, id)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+id+path, nil)
	if err != nil {
		return response{}, err
	}
	resp, err := c.bounded.Do(req)
	if err != nil {
		return response{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	return response{resp, body}, err
}

// timed returns a context that makes an HTTP call to a replica record its round trip. The time to
// connect does not count.
func withRoundTripTimer(ctx context.Context, b *peers.Table, id string) context.Context {
	begun := time.Now()
	var connected atomic.Int64 // since begun; the hooks run in several goroutines
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:              func(httptrace.GotConnInfo) { connected.Store(int64(time.Since(begun))) },
		GotFirstResponseByte: func() { b.NoteRoundTrip(id, time.Since(begun)-time.Duration(connected.Load())) },
	})
}
