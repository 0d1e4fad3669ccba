package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/bytesize"
)

const (
	// bodyChunk is how much of a large body must arrive within one BodyTimeout.
	bodyChunk = 64 << 10
	// maxBufferedBytes bounds the bodies that all requests together keep in memory.
	maxBufferedBytes = 2 * maxApplyBytes

	symbolPath = "/debug/pprof/symbol"
)

// These are the errors from reading a body. Each error is returned with a reason that names the
// exceeded limit.
var (
	errBadBody      = &api.Error{Code: http.StatusBadRequest, Message: "INVALID_REQUEST"}
	errBodyTooLarge = &api.Error{Code: http.StatusRequestEntityTooLarge, Message: "TOO_LARGE"}
)

// bodyRule holds the limits of a route's request body.
type bodyRule struct {
	maxBytes int64
	// isLarge is true for a route that expects a large body. The timeout then applies to each
	// bodyChunk instead of the whole body, and exceeding maxBytes returns 413 instead of
	// nsqlookupd's 400.
	isLarge bool
	// isBuffered is true for a route whose memory use grows with the body. Such a body counts
	// against maxBufferedBytes. The restore routes are exempt, because only one restore runs at a
	// time.
	isBuffered bool
}

func (s *Server) bodyRuleFor(r *http.Request) bodyRule {
	switch post := r.Method == http.MethodPost; {
	case post && r.URL.Path == applyPath:
		return bodyRule{maxBytes: maxApplyBytes, isLarge: true, isBuffered: true}
	case post && (r.URL.Path == restorePath || r.URL.Path == previewPath || r.URL.Path == restoreTopicsPath):
		return bodyRule{maxBytes: s.cfg.MaxSnapshotBytes, isLarge: true}
	}
	return bodyRule{maxBytes: s.cfg.MaxBodyBytes, isBuffered: r.URL.Path == symbolPath}
}

// serveWithBody passes a request on with its body limited in size and time. The deadline also covers
// a body that the handler ignores, because net/http reads such a body before it responds.
func (s *Server) serveWithBody(next http.Handler, w http.ResponseWriter, r *http.Request) {
	rule := s.bodyRuleFor(r)
	body := &limitedBody{
		ReadCloser:    http.MaxBytesReader(w, r.Body, rule.maxBytes),
		server:        s,
		w:             w,
		rule:          rule,
		contentLength: r.ContentLength,
	}
	body.startChunk()
	defer func() {
		s.buffered.release(body.charged)
		if c := connOf(r); c != nil && !errors.Is(body.err, io.EOF) {
			c.hasUnreadInput.Store(true)
		}
	}()

	// Replace the body on a copy of the request, because net/http inspects the type of the original
	// body to decide how much of it to discard.
	limited := *r
	limited.Body = body
	next.ServeHTTP(w, &limited)
}

// limitedBody is a request body that enforces a bodyRule. When a limit is exceeded, Read returns an
// *api.Error.
type limitedBody struct {
	io.ReadCloser
	server *Server
	w      http.ResponseWriter
	rule   bodyRule
	// contentLength is the Content-Length, or -1 if the length is unknown.
	contentLength int64

	chunkLeft int
	charged   int64
	// err is the error that ended the body. No read deadline may be set once the body has ended,
	// because net/http would mistake an expired deadline for a disconnect.
	err error
}

// Read implements io.Reader.
func (b *limitedBody) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.read(p)
	if err != nil {
		b.err = b.explain(err)
		b.server.renewWrite(b.w) // A slow upload must not use up the time for the response.
	}
	return n, b.err
}

func (b *limitedBody) read(p []byte) (int, error) {
	if b.contentLength > b.rule.maxBytes {
		return 0, &http.MaxBytesError{Limit: b.rule.maxBytes}
	}
	if b.rule.isLarge && b.chunkLeft <= 0 {
		b.startChunk()
		b.server.renewWrite(b.w)
	}
	n, err := b.ReadCloser.Read(p)
	b.chunkLeft -= n
	// Charge only the bytes that have arrived, so that a client cannot use up the budget just by
	// declaring a large Content-Length.
	if b.rule.isBuffered && !b.server.buffered.grow(&b.charged, int64(n)) {
		return 0, api.Errorf(api.ErrOverloaded,
			"the bodies of concurrent requests exceed the limit of %s; try again", bytesize.Format(maxBufferedBytes))
	}
	return n, err
}

func (b *limitedBody) startChunk() {
	b.chunkLeft = bodyChunk
	// This fails only if there is no connection, as with an httptest.ResponseRecorder.
	_ = http.NewResponseController(b.w).SetReadDeadline(time.Now().Add(b.server.cfg.BodyTimeout))
}

// explain replaces an error caused by a limit with one that names the limit.
func (b *limitedBody) explain(err error) error {
	timeout := b.server.cfg.BodyTimeout
	tooSlow := errors.Is(err, os.ErrDeadlineExceeded)
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		kind := errBadBody
		if b.rule.isLarge {
			kind = errBodyTooLarge
		}
		return api.Errorf(kind, "the request body exceeds the limit of %s", bytesize.Format(b.rule.maxBytes))
	case tooSlow && b.rule.isLarge:
		return api.Errorf(errBadBody, "the request body arrived too slowly: the limit is %s for each %s",
			timeout, bytesize.Format(bodyChunk))
	case tooSlow:
		return api.Errorf(errBadBody, "the request body did not arrive within the limit of %s", timeout)
	}
	return err
}

// bodyResponse returns the response to a request whose body could not be read or parsed.
func bodyResponse(err error) *response {
	a := responseInvalidRequest
	if limit, ok := errors.AsType[*api.Error](err); ok {
		a = errorWithReason(limit.Code, limit.Message, limit.Reason)
	}
	return &a
}

// bodyBudget counts buffered bytes against maxBufferedBytes. A request fails rather than waiting
// for space, because requests that have each buffered part of a body could deadlock.
type bodyBudget struct {
	mu   sync.Mutex
	used int64
}

// grow adds n bytes to a request's share of the budget, and reports whether they fit. If they do
// not, grow atomically releases the request's whole share, so that the other requests can finish.
func (b *bodyBudget) grow(share *int64, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	fits := b.used+n <= maxBufferedBytes
	if !fits {
		n = -*share
	}
	b.used += n
	*share += n
	return fits
}

func (b *bodyBudget) release(share int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= share
}
