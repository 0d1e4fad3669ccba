package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"
)

// Deployment is a cluster together with the fake nsqds that are registered with it.
type Deployment struct {
	*Cluster
	Nsqds []*FakeNsqd
}

// WaitRecovered waits until every nsqd has reconnected, and every running replica lists all of the
// nsqds' registrations and no others.
func (w *Deployment) WaitRecovered(t *testing.T) {
	t.Helper()
	w.WaitForLeader(t)
	Eventually(t, ClusterTimeout, w.allReconnected)
	Eventually(t, ClusterTimeout, func() error {
		return w.CheckAll(func(l *Lookupd) error { return ListsExactly(l, w.Nsqds) })
	})
	w.WaitConverged(t)
}

// allReconnected checks that every nsqd has finished registering with a running replica.
func (w *Deployment) allReconnected() error {
	for _, c := range w.Nsqds {
		at, err := c.ConnectedTo()
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(w.Running(), func(r *Replica) bool { return r.Lookupd.TCP == at }) {
			return fmt.Errorf("%s has not noticed that %s is gone", c.Name, at)
		}
	}
	return nil
}

// WatchLookups looks up the topic on all replicas every 10 ms, until the returned function is
// called. The returned function fails the test if any response did not list exactly the wanted
// producers, or if there was a round in which no replica responded.
func (w *Deployment) WatchLookups(t *testing.T, topic string, want ...string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	responses, silent := 0, 0
	var urls []string
	for _, r := range w.Replicas {
		urls = append(urls, "http://"+r.HTTP+"/lookup?topic="+url.QueryEscape(topic))
	}
	var first, last string
	gaps := 0
	gap := func(what string) {
		gaps++
		last = time.Now().Format(time.StampMilli) + ": " + what
		if gaps == 1 {
			first = last
		}
	}
	wg.Go(func() {
		client := NewHTTPClient()
		client.Timeout = time.Second
		defer client.CloseIdleConnections()
		for ctx.Err() == nil {
			n := 0
			for _, u := range urls {
				a, err := Request(client, http.MethodGet, u, "")
				if err != nil || a.Status == http.StatusServiceUnavailable {
					continue
				}
				n++
				var found LookupResponse
				if err := json.Unmarshal(a.Body, &found); err != nil || !SameSet(Keys(found.Producers), want) {
					gap(fmt.Sprintf("%s answers %d with %v, %v; want %v",
						u, a.Status, Keys(found.Producers), err, want))
				}
			}
			responses += n
			if n == 0 {
				silent++
			}
			Sleep(ctx, pollInterval)
		}
	})
	return func() {
		cancel()
		wg.Wait()
		t.Logf("%d responses", responses)
		if gaps > 0 {
			t.Errorf("%d responses show a gap, from\n%s\nto\n%s", gaps, first, last)
		}
		if silent > 0 {
			t.Errorf("no replica responded in %d rounds", silent)
		}
	}
}

// WaitForVoters waits until every running replica lists n voters.
func (w *Deployment) WaitForVoters(t *testing.T, n int) {
	t.Helper()
	Eventually(t, ClusterTimeout, func() error {
		for _, r := range w.Running() {
			s, err := r.Status()
			if err != nil {
				return err
			}
			votes := 0
			for _, m := range s.Members {
				if m.Role == VoterRole || m.Role == LeaderRole {
					votes++
				}
			}
			if votes != n {
				return fmt.Errorf("%s lists %d voters, want %d", r.Name, votes, n)
			}
		}
		return nil
	})
}
