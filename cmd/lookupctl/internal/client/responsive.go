package client

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// headStart is how long the preferred address has to respond before the others are tried too.
	headStart = 200 * time.Millisecond
	// maxProbe is how long a request waits for any address to respond to a probe.
	maxProbe = 2 * time.Second
)

// withProbeTimeout limits all probes of one request, because their time is lost if nothing responds.
func (c *Client) withProbeTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, min(maxProbe, c.Timeout/2))
}

// preferResponsive moves a replica that responds to the front of order, which holds indexes in c.Addrs, if the first
// address stays silent for its headStart. A machine that is off would otherwise cost a whole timeout. Only probes
// compete, so the request itself still goes to one replica at a time.
//
// It reports whether it has passed over the first address.
func (c *Client) preferResponsive(ctx context.Context, order []int64) (isSilent bool) {
	if len(order) < 2 || ctx.Err() != nil {
		return false
	}
	first := c.Addrs[order[0]]
	if at, found := c.heardAt.Load(first); found && time.Since(at.(time.Time)) < recheckAfter {
		return false
	}
	var probes sync.WaitGroup
	defer probes.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	winners := make(chan int64, len(order))
	for i, at := range order {
		probes.Go(func() {
			// The first address keeps its place if it fails, because the request then fails just as fast.
			if (i == 0 || await.Sleep(ctx, headStart)) && (c.mayBeReplica(ctx, c.Addrs[at]) || i == 0) {
				winners <- at
			}
		})
	}
	winner := <-winners
	i := slices.Index(order, winner)
	copy(order[1:], order[:i])
	order[0] = winner
	return i > 0
}

// mayBeReplica sends a probe without the token. A replica rejects its method at once, whatever the state of the
// cluster. nsqlookupd lacks the route, and a proxy whose replica is down reports a server error.
func (c *Client) mayBeReplica(ctx context.Context, base string) bool {
	req, err := newRequest(ctx, http.MethodHead, base, StatusPath, nil)
	if err != nil {
		return false
	}
	transport := c.HTTP.Transport
	if withToken, ok := transport.(*authorizer); ok {
		transport = withToken.Transport
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode != http.StatusNotFound && resp.StatusCode < http.StatusInternalServerError
}
