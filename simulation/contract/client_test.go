package contract

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/httpapi/openapi/openapitest"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// streamTime is how long a client reads an event stream.
const streamTime = time.Second

// client sends requests, and fails the simulation if a response does not match the description.
type client struct {
	*simulation.World
	description *openapitest.Description
	seen        *coverage
}

// request is an HTTP request. line is the method and the target, such as "GET /lookup?topic=t".
type request struct {
	line   string
	header http.Header
	body   io.Reader
}

func withBody(line, body string) request { return request{line: line, body: strings.NewReader(body)} }

func withHeader(line, name, value string) request {
	return request{line: line, header: http.Header{name: {value}}}
}

// expect sends a request without headers or a body; see expectOf.
func (c client) expect(r *simulation.Replica, line, want string) openapitest.Response {
	return c.expectOf(r, request{line: line}, want)
}

// expectOf sends a request and checks its outcome. want is an HTTP status or an error code.
func (c client) expectOf(r *simulation.Replica, req request, want string) openapitest.Response {
	response := c.send(r, req)
	if want != strconv.Itoa(response.Status) && want != response.ErrorCode() {
		c.Errorf("%.200s at %s: %d %.300s, want %s", req.line, r, response.Status, response.Body, want)
	}
	return response
}

// send sends a request with the replica's TLS settings and token, and validates the response.
func (c client) send(r *simulation.Replica, req request) openapitest.Response {
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	method, target, _ := strings.Cut(req.line, " ")
	scheme := "http://"
	if r.TLS != nil {
		scheme = "https://"
	}
	sent, err := http.NewRequestWithContext(ctx, method, scheme+r.HTTPAddress()+target, req.body)
	c.Must(err)
	if req.header != nil {
		sent.Header = req.header
	}
	if r.Token != "" {
		sent.Header.Set("Authorization", "Bearer "+r.Token)
	}
	transport := &http.Transport{
		DialContext:       c.Operator.Host().DialContext,
		TLSClientConfig:   r.TLS,
		DisableKeepAlives: true,
	}
	received, err := transport.RoundTrip(sent)
	c.Must(err)
	defer func() { _ = received.Body.Close() }()

	isStream := received.Header.Get("Content-Type") == "text/event-stream"
	if isStream {
		defer time.AfterFunc(streamTime, cancel).Stop()
	}
	body, err := io.ReadAll(received.Body)
	if !isStream {
		c.Must(err)
	}
	response := openapitest.Response{Status: received.StatusCode, Header: received.Header, Body: body}
	c.validate(sent, response)
	return response
}

func (c client) validate(sent *http.Request, response openapitest.Response) {
	operation, known := c.description.Find(sent.Method, sent.URL.Path)
	if !known {
		// The router's errors are in the default response, which every operation has.
		operation, _ = c.description.Find(http.MethodGet, "/info")
	}
	err := c.description.CheckResponse(operation, sent, response)
	if response.Status == http.StatusOK {
		if !known {
			err = fmt.Errorf("%s %s is not described", sent.Method, sent.URL.Path)
		}
		err = cmp.Or(err, c.description.CheckRequest(operation, sent))
	}
	if response.Status == http.StatusInternalServerError {
		err = errors.New("no request may cause an internal error")
	}
	if err != nil {
		c.Errorf("%s %.200s: %d %.300s: %.1000v", sent.Method, sent.URL, response.Status, response.Body, err)
	}
	c.seen.add(operation, response)
}
