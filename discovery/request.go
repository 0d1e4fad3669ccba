package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/tokenguard"
)

// get sends a GET request for the topic. extraQuery is appended to the query.
func (s *source) get(
	ctx context.Context, client *http.Client, address, extraQuery, accept string,
) (*http.Response, error) {
	query := "topic=" + url.QueryEscape(s.d.cfg.Topic) + extraQuery
	// The topic is optional for Publishers.
	if s.d.cfg.Topic == "" {
		query = strings.TrimPrefix(extraQuery, "&")
	}
	req, err := s.newRequest(ctx, client, address+"?"+query)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", accept)
	if s.d.cfg.Token != "" {
		req.Header.Set("Authorization", "Bearer "+s.d.cfg.Token)
	}
	return do(client, req)
}

// do sends a request for one of a server's routes. It withholds the credentials if they would travel in plaintext
// to a server that has no use for them.
func do(client *http.Client, req *http.Request) (*http.Response, error) {
	address, _, _ := strings.Cut(req.URL.String(), "?")
	base, _, _ := strings.CutLast(address, "/")
	guarded := *client
	guarded.Transport = tokenguard.New(cmp.Or(client.Transport, http.DefaultTransport), base)
	return guarded.Do(req)
}

// newRequest returns a GET request for the client to send.
//
// When a request times out, net/http closes an HTTP/1.1 connection, but keeps using an HTTP/2 one, even
// if it is dead. The next request therefore has Close set, which takes the connection out of the pool
// at once, and leaves the other streams on it alone.
func (s *source) newRequest(ctx context.Context, client *http.Client, address string) (*http.Request, error) {
	req, err := http.NewRequest(http.MethodGet, address, nil)
	if err != nil {
		return nil, fmt.Errorf("create request: %w", err)
	}
	if user := req.URL.User; user != nil {
		// The errors of net/http quote the URL with its user name, which can be a token.
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
		req.URL.User = nil
	}
	if client != s.client {
		return req.WithContext(ctx), nil // A redial's client is discarded after any error.
	}
	host := req.URL.Host
	_, req.Close = s.timedOut.LoadAndDelete(host)
	trace := &httptrace.ClientTrace{WroteHeaderField: func(name string, _ []string) {
		if isHTTP2 := name == ":method"; !isHTTP2 || req.Close {
			return
		}
		context.AfterFunc(ctx, func() {
			if why := context.Cause(ctx); errors.Is(why, errSilent) || errors.Is(why, context.DeadlineExceeded) {
				s.timedOut.Store(host, struct{}{})
			}
		})
	}}
	return req.WithContext(httptrace.WithClientTrace(ctx, trace)), nil
}
