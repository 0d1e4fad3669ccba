package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

const (
	maxErrorAnswer = 64 << 10
	maxDial        = 5 * time.Second
	atOnce         = 16 // concurrent requests of one command
)

// client sends requests to replicas. It starts with the replica that answered last. Several goroutines may use
// it.
type client struct {
	http    *http.Client
	addrs   []string
	timeout time.Duration // of one request
	limit   int64         // bytes of an answer
	current atomic.Int64  // index in addrs of the replica that answered last
	posted  *atomic.Bool  // a change was sent
	clock   func() time.Time
}

func newClient(addrs []string, timeout time.Duration, limit int64, access access) *client {
	dialer := net.Dialer{Timeout: dialTimeout(timeout)}
	return &client{
		addrs:   addrs,
		timeout: timeout,
		limit:   limit,
		posted:  &atomic.Bool{},
		clock:   time.Now,
		http: &http.Client{
			Transport: &authorizer{access.token, &http.Transport{
				DialContext:            dialer.DialContext,
				TLSClientConfig:        access.tls,
				TLSHandshakeTimeout:    dialer.Timeout,
				MaxIdleConnsPerHost:    atOnce,
				MaxResponseHeaderBytes: maxErrorAnswer,
				ExpectContinueTimeout:  time.Second,
			}},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// dialTimeout returns the time to connect in. It is shorter than that of the request, so that after a failed
// dial it is certain that nothing was sent.
func dialTimeout(request time.Duration) time.Duration { return min(request/2, maxDial) }

func (c *client) close() { c.http.CloseIdleConnections() }

// serving returns the base URL of the replica that answered last.
func (c *client) serving() string { return c.addrs[c.current.Load()] }

// forReplicas returns a client that asks only the replicas with these base URLs.
func (c *client) forReplicas(timeout time.Duration, bases ...string) *client {
	return &client{http: c.http, addrs: bases, timeout: timeout, limit: c.limit, posted: c.posted, clock: c.clock}
}

// get asks for a JSON value. See do.
func (c *client) get(ctx context.Context, path string, query url.Values, into any) error {
	return c.do(ctx, http.MethodGet, path, query, into)
}

// do sends a request to one replica after another, as tryEach says, and decodes the answer into into, which may be
// nil.
func (c *client) do(ctx context.Context, method, path string, query url.Values, into any) error {
	return c.tryEach(ctx, method, path, func(base string) error {
		ctx, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer within %s", c.timeout))
		defer cancel()
		return c.exchange(ctx, method, base, path, query, nil, into)
	})
}

// tryEach calls ask for one replica after another, until one succeeds. It goes on after a replica that does not answer
// or cannot serve now. A change of the cluster must not be made twice. So there it goes on only after a replica that
// has certainly not started with it.
func (c *client) tryEach(ctx context.Context, method, path string, ask func(base string) error) error {
	mayContinue := canRetry
	if method == http.MethodPost {
		c.posted.Store(true)
		if strings.HasPrefix(path, "/cluster/") {
			mayContinue = notStarted
		}
	}
	first := c.current.Load()
	var refused error
	silent := &noAnswer{}
	for i := range int64(len(c.addrs)) {
		at := (first + i) % int64(len(c.addrs))
		err := ask(c.addrs[at])
		if err == nil {
			c.current.Store(at)
			return nil
		}
		var none *noAnswer
		if errors.As(err, &none) {
			silent.why = append(silent.why, none.why...)
			silent.sent = silent.sent || none.sent
		} else {
			refused = err
		}
		if ctx.Err() != nil || !mayContinue(err) {
			break
		}
	}
	if silent.sent && method == http.MethodPost {
		silent.next = mayStillBeMade(path)
	}
	if refused == nil {
		return silent
	}
	c.explain(ctx, refused)
	if len(silent.why) > 0 {
		return fmt.Errorf("%w (no answer: %s)", refused, silent.list())
	}
	return refused
}

// exchange sends one request to one replica, reads the whole answer and decodes it into into. prepare and into may be
// nil.
func (c *client) exchange(
	ctx context.Context,
	method, base, path string,
	query url.Values,
	prepare func(*http.Request),
	into any,
) error {
	resp, err := c.open(ctx, method, base, path, query, prepare)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, c.limit+1))
	switch {
	case err != nil:
		return noAnswerOf(ctx, base, err)
	case int64(len(body)) > c.limit:
		return unexpected(base, path, "more than "+humanBytes(c.limit))
	case into != nil && decode(path, body, into) != nil:
		return unexpected(base, path, excerpt(body))
	}
	return nil
}

// open sends one request, which prepare may change before, to one replica. It returns the response,
// whose body the caller closes. Any status but 200 is an error.
func (c *client) open(
	ctx context.Context,
	method, base, path string,
	query url.Values,
	prepare func(*http.Request),
) (*http.Response, error) {
	target := base + path
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, target, nil)
	if err != nil {
		return nil, fmt.Errorf("make a request: %w", err)
	}
	req.Header.Set("User-Agent", "lookupctl/"+version.Binary)
	// With this header, nsqlookupd before 1.0 leaves out the envelope around its answers.
	req.Header.Set("Accept", "application/vnd.nsq; version=1.0")
	if prepare != nil {
		prepare(req)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, noAnswerOf(ctx, base, err)
	}
	if resp.StatusCode != http.StatusOK {
		defer func() { _ = resp.Body.Close() }()
		return nil, refusalOf(base, path, resp)
	}
	return resp, nil
}

// anyField is for answers without a field that is always there.
const anyField = "*"

// fieldOf has a field that every answer to a path has. The answers of the other paths have a message.
var fieldOf = map[string]string{
	debugPath:              anyField,
	keyringPath:            "keys",
	"/topics":              "topics",
	"/channels":            "channels",
	"/lookup":              "producers",
	"/nodes":               "producers",
	statusPath:             "id",
	historyPath:            "records",
	nsqdsPath:              "nsqds",
	"/cluster/fingerprint": "fingerprint",
}

// decode decodes an answer. It returns an error if no replica gives such an answer to that path.
func decode(path string, body []byte, into any) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(body, &fields); err != nil {
		return err
	}
	if data := fields["data"]; data != nil { // the envelope of nsqlookupd before 1.0
		return decode(path, data, into)
	}
	if field := cmp.Or(fieldOf[path], "message"); field != anyField && fields[field] == nil {
		return fmt.Errorf("no %s", field)
	}
	return json.Unmarshal(body, into)
}

// params returns the query for names and values in turn, without those that are empty.
func params(pairs ...string) url.Values {
	query := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			query.Set(pair[0], pair[1])
		}
	}
	return query
}

// canRetry reports whether the same request may be sent again, to any replica: the first did not answer, or
// cannot serve now, or the request stalled on its way there.
func canRetry(err error) bool {
	var r *refusal
	if errors.As(err, &r) {
		// The body sent to applyPath is always well-formed, so it is invalid only if it arrived too slowly.
		stalled := r.status == http.StatusRequestTimeout || (r.path == applyPath && r.code == "INVALID_REQUEST")
		return stalled || r.status == http.StatusServiceUnavailable
	}
	var none *noAnswer
	return errors.As(err, &none)
}

// notStarted reports whether a replica has certainly not started what it was asked. Only then may a request be
// sent again that must not be done twice.
func notStarted(err error) bool {
	var r *refusal
	if errors.As(err, &r) {
		return r.code == "NO_LEADER" || r.code == "NOT_READY" || r.code == "CLOSED"
	}
	var none *noAnswer
	return errors.As(err, &none) && !none.sent
}
