package rpc

import (
	"context"
	"io"
	"net/http"
)

const (
	// ProbePath is the path of ServeProbe.
	ProbePath = "/probe"
	// MinProbe is the size of the smallest probe and of every response, in bytes. That is enough to
	// fill a jumbo frame, but still fits in TCP's initial window, so the probe takes one round
	// trip.
	MinProbe = 10 << 10
	// MaxProbe is the size of the largest probe. A replica rejects a larger one, so raising it takes
	// two releases.
	MaxProbe = 192 << 10
)

// Probe checks that the link to a replica can carry a request of the given size in bytes, and
// full-size packets in the response. Unlike other calls, a probe does not affect whether the
// replica counts as alive. Probe blocks until the response has arrived or the context is canceled.
func (c *Client) Probe(ctx context.Context, id string, size int) error {
	_, err := roundTrip(ctx, c.unbounded, http.MethodPost, "http://"+id+ProbePath, make([]byte, size))
	return err
}

// ServeProbe responds to Client.Probe.
func ServeProbe(w http.ResponseWriter, req *http.Request) {
	if _, err := io.Copy(io.Discard, http.MaxBytesReader(w, req.Body, MaxProbe)); err != nil {
		http.Error(w, "incomplete or oversized probe", http.StatusBadRequest)
		return
	}
	_, _ = w.Write(make([]byte, MinProbe))
}
