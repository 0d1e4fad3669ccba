package discovery

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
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
	return client.Do(req)
}

// newRequest returns a GET request for the client to send.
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
	return req.WithContext(ctx), nil
}
