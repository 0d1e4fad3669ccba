// Package tokenguard keeps a client's token out of plaintext requests to servers that have no use for it: NSQ's
// programs, and servers that want HTTPS. It guards against a wrong address, and not against an attacker on the
// network, who can answer its probe.
//
// Package discovery imports it, so it uses only the standard library.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package tokenguard

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	// probePath is requested with HEAD. A replica rejects that method, and so does not count the probe as unauthorized.
	probePath = "/cluster/status"
	// verdictLife is short, because a client can outlast a restart with other settings, or the swap of a replica for
	// an nsqlookupd.
	verdictLife = time.Second
)

// Transport is an http.RoundTripper that removes the Authorization header from the plain HTTP requests that should
// not carry it. It first probes the server without that header. An http.Client sets the header again when it follows
// a redirect to HTTPS on the same host.
type Transport struct {
	next  http.RoundTripper
	bases []string
	// verdicts maps a base URL to its latest verdict.
	verdicts sync.Map
}

// verdict says whether a server may get the token in plaintext.
type verdict struct {
	takesToken bool
	at         time.Time
}

// ProbeError is the failure of a probe. The request itself has not been sent.
type ProbeError struct{ error }

// Unwrap returns the probe's error.
func (e ProbeError) Unwrap() error { return e.error }

// New returns a Transport that sends probes and requests through next. bases holds the servers' base URLs, which may
// have a proxy's prefix as their path. For a request under none of them, it probes the host's root.
func New(next http.RoundTripper, bases ...string) *Transport {
	return &Transport{next: next, bases: bases}
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme == "https" || r.Header.Get("Authorization") == "" {
		return t.next.RoundTrip(r)
	}
	switch takesToken, err := t.takesToken(r); {
	case err != nil:
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, ProbeError{err}
	case !takesToken:
		r = r.Clone(r.Context())
		r.Header.Del("Authorization")
	}
	return t.next.RoundTrip(r)
}

// takesToken reports whether a plain request may carry the token.
func (t *Transport) takesToken(r *http.Request) (bool, error) {
	if hasLeftHTTPS(r) {
		return false, nil
	}
	base := "http://" + r.URL.Host
	for _, longer := range t.bases {
		if len(longer) > len(base) && strings.HasPrefix(r.URL.String(), longer+"/") {
			base = longer
		}
	}
	if v, found := t.verdicts.Load(base); found && time.Since(v.(verdict).at) < verdictLife {
		return v.(verdict).takesToken, nil
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	probe, err := http.NewRequestWithContext(ctx, http.MethodHead, base+probePath, nil)
	if err != nil {
		return false, err
	}
	// A request that is to retire a dead HTTP/2 connection would never get past a probe that keeps it.
	probe.Close = r.Close
	if agent := r.UserAgent(); agent != "" {
		probe.Header.Set("User-Agent", agent)
	}
	resp, err := t.next.RoundTrip(probe)
	if err != nil {
		return false, err
	}
	_ = resp.Body.Close()
	v := verdict{takesToken: !isFromNSQ(resp) && !wantsTLS(resp), at: time.Now()}
	t.verdicts.Store(base, v)
	return v.takesToken, nil
}

// hasLeftHTTPS reports whether redirects have led to r from an HTTPS request.
func hasLeftHTTPS(r *http.Request) bool {
	for r.Response != nil && r.Response.Request != nil {
		if r = r.Response.Request; r.URL.Scheme == "https" {
			return true
		}
	}
	return false
}

// isFromNSQ reports whether one of NSQ's programs has responded to the probe. A 404 without a lookupd's headers comes
// from a proxy, which may forward other routes to a replica. An nsqd that requires TLS responds with 403.
func isFromNSQ(resp *http.Response) bool {
	hasHeaders := resp.Header.Get("X-NSQ-Content-Type") != "" || resp.Header.Get("X-Raftlookup-Index") != ""
	return hasHeaders && (resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusForbidden)
}

// wantsTLS reports whether the server redirects the probe to HTTPS, or responds with 400, as nginx and Go's servers
// do to plaintext at an HTTPS port.
func wantsTLS(resp *http.Response) bool {
	return resp.StatusCode == http.StatusBadRequest || strings.HasPrefix(resp.Header.Get("Location"), "https://")
}
