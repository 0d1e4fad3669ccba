package wire

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

// answers is an http.RoundTripper that answers each request with one status, and counts the bodies that are open.
type answers struct {
	status int
	open   atomic.Int64
}

func (a *answers) RoundTrip(req *http.Request) (*http.Response, error) {
	a.open.Add(1)
	return &http.Response{
		StatusCode: a.status,
		Body:       &countedCloser{strings.NewReader("7"), &a.open},
		Request:    req,
	}, nil
}

// Each call closes the body of its answer. Otherwise an answer that is not read to its end would
// keep its connection open.
func TestCallsCloseTheAnswer(t *testing.T) {
	for name, call := range map[string]func(context.Context, Client) error{
		"Get":        func(ctx context.Context, c Client) error { _, err := c.Get(ctx, "a", "/"); return err },
		"Post":       func(ctx context.Context, c Client) error { _, err := c.Post(ctx, "a", "/", nil); return err },
		"FreshIndex": func(ctx context.Context, c Client) error { _, _, _, err := c.FreshIndex(ctx, "a"); return err },
	} {
		for _, status := range []int{http.StatusOK, http.StatusServiceUnavailable} {
			from := &answers{status: status}
			client := &http.Client{Transport: from}
			err := call(t.Context(), Client{port: &Port{Book: peers.NewTable()}, HTTP: client, unbounded: client})
			if open := from.open.Load(); open != 0 || (err == nil) != (status == http.StatusOK) {
				t.Errorf("%s, status %d: error %v, %d bodies are left open", name, status, err, open)
			}
		}
	}
}

// late is an http.RoundTripper that answers after a time, unless the request is cancelled before.
type late struct{ after time.Duration }

func (l late) RoundTrip(req *http.Request) (*http.Response, error) {
	select {
	case <-time.After(l.after):
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: req}, nil
	case <-req.Context().Done():
		return nil, req.Context().Err()
	}
}

// A request goes on when its caller has stopped to wait, so that its answer still shows that the replica is alive.
func TestLateAnswerCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Port{Book: peers.NewTable()}
		p.Book.AddAddress("a", "h:1")
		c := Client{port: p, HTTP: &http.Client{Transport: late{2 * time.Second}}}
		began := time.Now()
		if _, err := c.Get(t.Context(), "a", "/"); !errors.Is(err, context.DeadlineExceeded) ||
			time.Since(began) != CallTimeout {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
		fails := func() bool {
			return peers.NewFailureDetector(peers.DetectorConfig{Table: p.Book, Members: gossip.NewMembers()}).LivenessOf(
				"a").State != peers.Alive
		}
		if !fails() {
			t.Error("a replica that does not answer in time counts as heard")
		}
		p.Wait()
		if fails() {
			t.Error("a late answer does not count")
		}
	})
}
