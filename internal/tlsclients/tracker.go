package tlsclients

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	// PlainRetention is how long a plain client is reported after its last request.
	PlainRetention = 24 * time.Hour

	// MaxPlain is the maximum number of plain HTTP clients in a report. It is small because
	// replicas exchange reports in messages of limited size.
	MaxPlain = 10

	// failureRetention is how long a client's failures are reported after its last failure. This
	// period spans several polls of a consumer.
	failureRetention = 5 * time.Minute

	// maxFailing limits how many failing clients are tracked, and maxReportedFailing how many
	// appear in a report. More are tracked than reported, so that repeated failures are noticed
	// even when many clients fail in turn.
	maxFailing         = 1024
	maxReportedFailing = 5

	// maxText limits the length of client-supplied strings.
	maxText = 48
)

// Tracker records the clients of one replica. The zero value is ready and safe for concurrent use.
type Tracker struct {
	mu sync.Mutex
	// plain and hosts are sorted by request time, most recent first.
	plain   []plainClient
	hosts   []plainHost
	failing map[failureKey]failures
}

type plainClient struct {
	address   netip.Addr
	userAgent string
	path      string
	last      time.Time
}

type failureKey struct {
	address netip.Addr
	cause   string
}

type failures struct {
	count int
	last  time.Time
}

// RecordPlain records a request that was served without TLS. A client stays recorded even if a TLS
// request later arrives from its address, because the TLS request may come from another program on
// the same machine.
func (t *Tracker) RecordPlain(r *http.Request) {
	if isExempt(r) {
		return
	}
	t.recordHost(r)
	client := plainClient{
		address:   addressOf(r.RemoteAddr),
		userAgent: sanitize(r.UserAgent()),
		path:      sanitize(r.URL.Path),
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	client.last = time.Now()
	t.plain = slices.DeleteFunc(t.plain, func(c plainClient) bool {
		return c.address == client.address && c.userAgent == client.userAgent
	})
	t.plain = slices.Insert(t.plain, 0, client)
	if len(t.plain) > MaxPlain {
		i := leastImportant(t.plain)
		t.plain = slices.Delete(t.plain, i, i+1)
	}
}

// leastImportant returns the index of the client to forget. Clients that follow the redirect go
// first, so that a crowd of them cannot hide a client that -tls-required would lock out.
func leastImportant(clients []plainClient) int {
	last := len(clients) - 1
	if time.Since(clients[last].last) <= PlainRetention {
		for i, c := range slices.Backward(clients) {
			if followsRedirect(c.userAgent) {
				return i
			}
		}
	}
	return last
}

// followsRedirect reports whether a client is known to follow a 308 to HTTPS. nsqadmin, go-nsq and
// NSQ's utilities identify themselves as Go's HTTP client.
func followsRedirect(userAgent string) bool {
	return strings.HasPrefix(userAgent, "Go-http-client/") || strings.HasPrefix(userAgent, "Prometheus/")
}

// isExempt reports whether a plain HTTP request should go unrecorded, because its sender does not
// need to be reconfigured for HTTPS.
func isExempt(r *http.Request) bool {
	if r.UserAgent() == "raftlookupd-migration" {
		return true // A starting replica probes its -join machines for nsqlookupds.
	}
	switch r.URL.Path {
	case "/channels":
		// nsqd cannot be given an https address. It always starts with plain HTTP and follows the
		// redirect.
		return strings.HasPrefix(r.UserAgent(), "Go-http-client/")
	case "/cluster/status", "/cluster/nsqds":
		// These requests come from "lookupctl tls status" and "lookupctl can-restart".
		return strings.HasPrefix(r.UserAgent(), "lookupctl/")
	}
	return false
}

// RecordFailure records a failed handshake. cause is a reason label of counters.Handshakes.
func (t *Tracker) RecordFailure(client net.Addr, cause string) {
	key := failureKey{address: addressOf(client.String()), cause: cause}

	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	f, known := t.failing[key]
	if !known && len(t.failing) >= maxFailing {
		// The table is full. Drop new clients until the Recent method removes expired entries.
		return
	}
	if now.Sub(f.last) > failureRetention {
		f.count = 0
	}
	if t.failing == nil {
		t.failing = make(map[failureKey]failures)
	}
	t.failing[key] = failures{count: f.count + 1, last: now}
}

// Recent returns the most recent plain clients and the clients that failed most often.
func (t *Tracker) Recent() (plain []api.PlainClient, failed []api.FailedHandshakes) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for _, c := range t.plain {
		if ago := now.Sub(c.last); ago <= PlainRetention {
			plain = append(plain, api.PlainClient{
				Address:   c.address.String(),
				UserAgent: c.userAgent,
				Path:      c.path,
				AgoMS:     ago.Milliseconds(),

				FollowsRedirect: followsRedirect(c.userAgent),
			})
		}
	}
	for key, f := range t.failing {
		if now.Sub(f.last) > failureRetention {
			delete(t.failing, key)
			continue
		}
		failed = append(failed, api.FailedHandshakes{
			Address: key.address.String(),
			Cause:   key.cause,
			Count:   f.count,
		})
	}
	slices.SortFunc(failed, func(a, b api.FailedHandshakes) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Address, b.Address), cmp.Compare(a.Cause, b.Cause))
	})
	return plain, failed[:min(len(failed), maxReportedFailing)]
}

func addressOf(hostPort string) netip.Addr {
	address, _ := netip.ParseAddrPort(hostPort) // Only in-memory connections have no IP address.
	return address.Addr().Unmap()
}

// sanitize returns a short copy of a client-supplied string. The copy is safe to print on a
// terminal and does not grow when it is encoded as JSON.
func sanitize(s string) string {
	b := []byte(s[:min(len(s), maxText)])
	for i, c := range b {
		if c < ' ' || c > '~' || c == '<' || c == '>' || c == '&' || c == '"' || c == '\\' {
			b[i] = '?'
		}
	}
	return string(b)
}
