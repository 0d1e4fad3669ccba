package discovery

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// poll returns one server's /lookup response, or an empty view on error. Only the first in a series
// of errors is logged.
func (s *source) poll(ctx context.Context, srv *server) view {
	a, err := s.lookup(ctx, srv.base)
	if err != nil && !srv.failing && ctx.Err() == nil {
		s.d.log.Warn("cannot look up producers", "address", srv.base, "error", err)
	}
	srv.failing = err != nil
	return a
}

// isFresh reports whether a response is at most 2 s stale. A response from nsqlookupd has no
// staleness header and always counts as fresh.
func isFresh(h http.Header) bool {
	const limit = 2 * time.Second
	text := h.Get("X-Raftlookup-Last-Contact")
	ms, err := strconv.Atoi(text)
	return text == "" || (err == nil && ms >= 0 && time.Duration(ms)*time.Millisecond <= limit)
}

// lookup sends the same request as queryLookupd in go-nsq's consumer.go.
func (s *source) lookup(ctx context.Context, base string) (view, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := s.get(ctx, base+"/lookup", "", "application/vnd.nsq; version=1.0")
	if err != nil {
		return view{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	switch resp.StatusCode {
	case http.StatusNotFound: // The topic does not exist yet.
		return view{complete: isFresh(resp.Header)}, nil
	case http.StatusOK:
	default:
		return view{}, statusError(resp)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err != nil {
		return view{}, fmt.Errorf("read response: %w", err)
	}
	if len(body) > maxAnswer {
		return view{}, errTooLong
	}
	producers, err := addressesIn(body)
	return view{producers: producers, complete: err == nil && isFresh(resp.Header)}, err
}

// get sends a GET request for the topic. The "more" argument is appended to the query.
func (s *source) get(ctx context.Context, address, more, accept string) (*http.Response, error) {
	query := "topic=" + url.QueryEscape(s.d.cfg.Topic) + more
	// The topic is optional for Publishers.
	if s.d.cfg.Topic == "" {
		query = strings.TrimPrefix(more, "&")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address+"?"+query, nil)
	if err != nil {
		return nil, fmt.Errorf("create request: %w", err)
	}
	req.Header.Set("Accept", accept)
	if s.d.cfg.Token != "" {
		req.Header.Set("Authorization", "Bearer "+s.d.cfg.Token)
	}
	return s.client.Do(req)
}

// statusError returns an error with the status and the beginning of the body.
func statusError(resp *http.Response) error {
	const enough = 200
	// Ignore a read error, because the text is only for the log.
	text, _ := io.ReadAll(io.LimitReader(resp.Body, enough))
	return fmt.Errorf("server returned %s: %q", resp.Status, text)
}
