package client

import (
	"net/http"
	"strings"
	"sync"
	"time"
)

// authorizer adds a bearer token to the requests for servers that may have a use for it.
type authorizer struct {
	*http.Transport
	token string // empty if there is none
	// bases holds the client's base URLs, which may have a path.
	bases []string
	// verdicts maps a base URL to its latest verdict.
	verdicts *sync.Map
}

// verdict says whether a server may get the token in plaintext. It expires, because a command can
// outlast a restart with other settings, or the swap of a replica for an nsqlookupd.
type verdict struct {
	takesToken bool
	at         time.Time
}

// unsentError is the failure of the probe that precedes a request.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

// RoundTrip implements http.RoundTripper.
func (a *authorizer) RoundTrip(r *http.Request) (*http.Response, error) {
	switch takesToken, err := a.takesToken(r); {
	case err != nil:
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, unsentError{err}
	case takesToken:
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+a.token)
	}
	return a.Transport.RoundTrip(r)
}

// takesToken reports whether the request should carry the token. Over plain HTTP, it first probes the
// server without the token, which it withholds from NSQ's programs and from a server that wants HTTPS.
// A replica rejects the probe's method, and so does not count it as unauthorized.
func (a *authorizer) takesToken(r *http.Request) (bool, error) {
	if a.token == "" || r.URL.Scheme == "https" {
		return a.token != "", nil
	}
	base := "http://" + r.URL.Host
	for _, longer := range a.bases {
		if len(longer) > len(base) && strings.HasPrefix(r.URL.String(), longer+"/") {
			base = longer
		}
	}
	if v, found := a.verdicts.Load(base); found && time.Since(v.(verdict).at) < recheckAfter {
		return v.(verdict).takesToken, nil
	}
	probe, err := http.NewRequestWithContext(r.Context(), http.MethodHead, base+StatusPath, nil)
	if err != nil {
		return false, err
	}
	probe.Header.Set("User-Agent", r.UserAgent())
	resp, err := a.Transport.RoundTrip(probe)
	if err != nil {
		return false, err
	}
	_ = resp.Body.Close()
	// A 404 without these headers comes from a proxy, which may forward other routes to a replica.
	// An nsqd that requires TLS responds with 403.
	isNSQ := hasLookupdHeaders(resp.Header) &&
		(resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusForbidden)
	// nginx and Go's servers respond with 400 to plaintext at an HTTPS port.
	wantsTLS := resp.StatusCode == http.StatusBadRequest || strings.HasPrefix(resp.Header.Get("Location"), "https://")
	v := verdict{takesToken: !isNSQ && !wantsTLS, at: time.Now()}
	a.verdicts.Store(base, v)
	return v.takesToken, nil
}
