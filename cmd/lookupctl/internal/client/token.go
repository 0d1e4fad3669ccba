package client

import (
	"net/http"

	"github.com/raftlookupd/raftlookupd/internal/tokenguard"
)

// authorizer adds a bearer token to the requests for servers that may have a use for it.
type authorizer struct {
	*http.Transport
	token string // empty if there is none
	// bases holds the client's base URLs, which may have a path.
	bases   []string
	guarded *tokenguard.Transport
}

func newAuthorizer(transport *http.Transport, token string, bases []string) *authorizer {
	return &authorizer{Transport: transport, token: token, bases: bases, guarded: tokenguard.New(transport, bases...)}
}

// RoundTrip implements http.RoundTripper.
func (a *authorizer) RoundTrip(r *http.Request) (*http.Response, error) {
	if a.token != "" {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+a.token)
	}
	return a.guarded.RoundTrip(r)
}
