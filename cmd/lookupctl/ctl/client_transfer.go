package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"
)

// A snapshot can be arbitrarily large, so transfers have an idle timeout instead of a deadline.

// withIdleTimeout returns a context with an idle timeout, and a function that reports progress. The
// context is canceled if the idle duration passes without a call to that function.
func withIdleTimeout(ctx context.Context, idle time.Duration) (_ context.Context, moved func(), stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(idle, func() { cancel(fmt.Errorf("no progress for %s", idle)) })
	return ctx, func() { timer.Reset(idle) }, func() {
		timer.Stop()
		cancel(nil)
	}
}

// progressReader adds the number of bytes read to the n field, and calls onProgress after each read
// that returns data.
type progressReader struct {
	io.Reader
	n          *atomic.Int64
	onProgress func()
	err        error // last read error other than io.EOF
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if n > 0 {
		r.n.Add(int64(n))
		r.onProgress()
	}
	if err != nil && !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}

// download requests path and passes the response body to readBody. Once a response has started,
// download does not fail over, because the callback may already have consumed part of the body.
func (c *client) download(ctx context.Context, path string, n *atomic.Int64, readBody func(io.Reader) error) error {
	var taken error
	err := c.tryEach(ctx, http.MethodGet, path, func(base string) error {
		ctx, moved, stop := withIdleTimeout(ctx, c.timeout)
		defer stop()
		resp, err := c.open(ctx, http.MethodGet, base, path, nil, nil)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		body := &progressReader{Reader: resp.Body, n: n, onProgress: moved}
		taken = readBody(body)
		if body.err != nil {
			taken = newTransportError(ctx, base, body.err)
		}
		return nil
	})
	return cmp.Or(err, taken)
}

// upload POSTs a file and decodes the response. The number of bytes uploaded is added to
// uploadedBytes. The upload fails if the transfer makes no progress for c.timeout.
func (c *client) upload(
	ctx context.Context,
	path string,
	query url.Values,
	file *io.SectionReader,
	uploadedBytes *atomic.Int64,
	into any,
) error {
	return c.tryEach(ctx, http.MethodPost, path, func(base string) error {
		ctx, moved, stop := withIdleTimeout(ctx, c.timeout)
		defer stop()
		uploadedBytes.Store(0)
		return c.fetch(ctx, http.MethodPost, base, path, query, func(r *http.Request) {
			body := io.NewSectionReader(file, 0, file.Size())
			r.Body = io.NopCloser(&progressReader{Reader: body, n: uploadedBytes, onProgress: moved})
			r.ContentLength = file.Size()
			r.Header.Set("Content-Type", "application/octet-stream")
			// Let the replica reject the request before the body is sent.
			r.Header.Set("Expect", "100-continue")
		}).decodeInto(into)
	})
}
