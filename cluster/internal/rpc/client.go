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
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// StatsPath serves a replica's peers.Stats.
	StatsPath = "/standing"
	// PledgeParameter is the query parameter of StatsPath with which a founder asks for a pledge.
	PledgeParameter = "pledge"
	// pledgeTimeout bounds AskPledge. The other replica writes to its disk, which may be slow.
	pledgeTimeout = 5 * time.Second
	// CallTimeout bounds the duration of Client.Get and of the methods that use Get. The timeout is
	// scaled by peers.Table.ScaleTimeout.
	CallTimeout = 500 * time.Millisecond
	// requestTimeout bounds a request that continues after its caller has stopped waiting.
	requestTimeout = 3 * time.Second
	// maxResponse bounds a response body, in bytes.
	maxResponse = 64 << 10
	// maxIdleConns is the number of idle connections that a Client keeps per replica.
	maxIdleConns = 4
)

// Client calls other replicas, identified by ID, and records in the peer table whether they respond.
// A Client is safe for concurrent use.
type Client struct {
	port  *port.Port
	peers *peers.Table
	// The bounded client times out after requestTimeout, and the unbounded client has no timeout.
	// The two share a connection pool.
	bounded   *http.Client
	unbounded *http.Client
	wg        await.Group

	losses batchLosses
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
// ID as the host. Such a Client has no cluster port, so DialLeader, GiveKeys and AskKeys must not be
// called.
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

// Stats fetches a replica's statistics. The caller may list other replica IDs in relayIDs.
// The called replica then also returns the statistics that it has recently received from
// those replicas, in the result's About field.
func (c *Client) Stats(ctx context.Context, id string, relayIDs ...string) (peers.Stats, error) {
	var s peers.Stats
	path := StatsPath
	if len(relayIDs) > 0 {
		path += "?about=" + strings.Join(relayIDs, ",")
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

// AskPledge asks a replica to pledge itself to the founder with the given ID, and returns the
// replica's statistics as of after that pledge.
func (c *Client) AskPledge(ctx context.Context, id, founder string) (s peers.Stats, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.peers.ScaleTimeout(pledgeTimeout))
	defer cancel()
	body, err := c.send(ctx, http.MethodGet, id, StatsPath+"?"+PledgeParameter+"="+founder, nil)
	if err != nil {
		return s, err
	}
	err = json.Unmarshal(body, &s)
	return s, err
}

// GetEach fetches the JSON at path from several replicas concurrently. The result omits any replica
// whose call fails, for example because its release does not serve the path.
func GetEach[T any](ctx context.Context, c *Client, ids []string, path string) map[string]T {
	return await.Gather(ids, func(id string) (a T, err error) {
		body, err := c.Get(ctx, id, path)
		if err != nil {
			return a, err
		}
		return a, json.Unmarshal(body, &a)
	})
}

// Number fetches a decimal number from a replica.
func (c *Client) Number(ctx context.Context, id, path string) (uint64, error) {
	body, err := c.Get(ctx, id, path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(body), 10, 64)
}

// Post sends body to a replica and returns the response body. Only ctx bounds the wait, and the
// result is not recorded in the peer table.
func (c *Client) Post(ctx context.Context, id, path string, body []byte) ([]byte, error) {
	return c.send(ctx, http.MethodPost, id, path, body)
}

// send is Post for any method.
func (c *Client) send(ctx context.Context, method, id, path string, body []byte) ([]byte, error) {
	a, err := roundTrip(ctx, c.unbounded, method, "http://"+id+path, body)
	if err == nil && a.StatusCode != http.StatusOK {
		return nil, errors.New(a.Status)
	}
	return a.body, err
}

// Get fetches path from a replica and returns the response body. Any status other than 200 is an
// error.
func (c *Client) Get(ctx context.Context, id, path string) ([]byte, error) {
	a, err := c.call(ctx, id, path)
	if err != nil {
		return nil, fmt.Errorf("call replica %.8s…: %w", id, err)
	}
	return a.body, a.err(id)
}

// response is an HTTP response whose body has been read into the body field. The original Body is
// closed.
type response struct {
	*http.Response
	body []byte
}

// err returns an error unless the status is 200.
func (a response) err(id string) error {
	if a.StatusCode == http.StatusOK {
		return nil
	}
	return fmt.Errorf("call replica %.8s…: %s", id, a.Status)
}

// call sends a GET to a replica, and records in the peer table whether the replica responds. The
// caller waits at most CallTimeout, but the request continues after that. Canceling the request
// would close the connection, and the next call would have to reconnect and so take four round
// trips.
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
			c.peers.RecordContact(id)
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

// request sends a GET to a replica and reads the whole response.
func (c *Client) request(id, path string) (response, error) {
	ctx := context.Background()
	// These handlers respond immediately, so their latency measures the network.
	if strings.HasPrefix(path, StatsPath) || strings.HasPrefix(path, ReadIndexPath) {
		ctx = withRoundTripTimer(ctx, c.peers, id)
	}
	return roundTrip(ctx, c.bounded, http.MethodGet, "http://"+id+path, nil)
}

// roundTrip sends one request and reads the whole response.
func roundTrip(ctx context.Context, client *http.Client, method, url string, content []byte) (response, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(content))
	if err != nil {
		return response{}, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return response{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	return response{resp, body}, err
}

// withRoundTripTimer returns a context that makes an HTTP request record its round-trip time in the
// peer table, excluding the time to connect.
func withRoundTripTimer(ctx context.Context, b *peers.Table, id string) context.Context {
	begun := time.Now()
	// connected is how long the connection took to become ready. The variable is atomic because the
	// hooks run on different goroutines.
	var connected atomic.Int64
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:              func(httptrace.GotConnInfo) { connected.Store(int64(time.Since(begun))) },
		GotFirstResponseByte: func() { b.NoteRoundTrip(id, time.Since(begun)-time.Duration(connected.Load())) },
	})
}
