package simulation

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// These are the default timeouts of the HTTP client in nsqd and nsqadmin.
const (
	nsqConnectTimeout = 2 * time.Second
	nsqRequestTimeout = 5 * time.Second
)

// Request sends an HTTP request without a body as nsqd and nsqadmin do: it gives up and closes the connection
// after 5 s. It returns an error only if there is no response.
func Request(ctx context.Context, from *simnet.Process, method, url string) (Response, error) {
	return RequestAccepting(ctx, from, method, url, AcceptNSQ)
}

// AcceptNSQ is the Accept header that NSQ's programs and client libraries send.
const AcceptNSQ = "application/vnd.nsq; version=1.0"

// RequestAccepting is like Request with an Accept header of the caller's choice.
func RequestAccepting(ctx context.Context, from *simnet.Process, method, url, accept string) (Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return Response{}, err
	}
	request.Header.Set("Accept", accept)
	return Send(from, request)
}

// Send is like Request for a request that the caller has built.
func Send(from *simnet.Process, request *http.Request) (Response, error) {
	ctx := request.Context()
	deadline := time.Now().Add(nsqRequestTimeout)
	dialing, cancel := context.WithTimeout(ctx, nsqConnectTimeout)
	defer cancel()
	conn, err := from.DialContext(dialing, "tcp", request.URL.Host)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_ = conn.SetDeadline(deadline)
	if err := request.Write(conn); err != nil {
		return Response{}, err
	}
	response, err := http.ReadResponse(bufio.NewReaderSize(conn, 1024), request)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return Response{Code: response.StatusCode, Header: response.Header, Body: body}, err
}
