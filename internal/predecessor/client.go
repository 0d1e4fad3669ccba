package predecessor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

const (
	// maxResponse bounds the size of a response, in bytes.
	maxResponse = 64 << 20
	// userAgent lets a replica tell these probes from the requests of clients.
	userAgent = "raftlookupd-migration"
)

// IsProbe reports whether a request is a Finder's probe, which carries no credentials and expects to be
// refused by a secured replica. The requests that copy topics are not probes.
func IsProbe(r *http.Request) bool {
	return r.UserAgent() == userAgent && (r.URL.Path == "/info" || r.URL.Path == "/cluster/status")
}

// newClient returns an HTTP client that uses no proxy and follows no redirect.
func newClient(h host.Host) *http.Client {
	return &http.Client{
		Transport:     &http.Transport{DialContext: h.DialContext, MaxIdleConnsPerHost: parallelReads},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// get decodes the JSON response to a GET request for path, which may have a query.
func get(ctx context.Context, c *http.Client, at netip.AddrPort, path string, limit time.Duration, into any) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+at.String()+path, nil)
	if err != nil {
		return err
	}
	// Without this header, old versions of nsqlookupd wrap the body in an envelope.
	req.Header.Set("Accept", "application/vnd.nsq; version=1.0")
	req.Header.Set("User-Agent", userAgent)
	resp, err := c.Do(req)
	if err != nil {
		return errors.Unwrap(err) // Drop the URL: it may name a topic, and errors end up in findings.
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", req.URL.Path, resp.Status)
	}
	return json.NewDecoder(io.LimitReader(resp.Body, maxResponse)).Decode(into)
}
