package slowio

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// clients keep creating topics, with one sequential client per replica.
type clients struct {
	mu          sync.Mutex
	accepted    []change
	lastFailure string // the last failure since the last accepted change
}

// change holds the start and end time of an accepted change.
type change struct{ asked, responded time.Time }

// startClients starts one client per replica. They run until the test ends.
func startClients(t *testing.T, f *fleet.Fleet) *clients {
	c := &clients{}
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for _, r := range f.Replicas {
		all.Go(func() { c.run(ctx, r) })
	}
	t.Cleanup(func() { cancel(); all.Wait() })
	return c
}

func (c *clients) run(ctx context.Context, r *fleet.Replica) {
	for i := 0; ctx.Err() == nil; i++ {
		asked := time.Now()
		a, err := r.Ask(ctx, http.MethodPost, fmt.Sprintf("/topic/create?topic=%s-%d", r.Name(), i))
		c.note(r, a, err, change{asked, time.Now()})
		fleet.Hold(ctx, fleet.Interval)
	}
}

func (c *clients) note(r *fleet.Replica, a fleet.Response, err error, done change) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil:
		c.lastFailure = err.Error()
	case a.Status != http.StatusOK:
		c.lastFailure = fmt.Sprintf("%s: %d %s", r.Name(), a.Status, a.Body)
	default:
		c.accepted = append(c.accepted, done)
		c.lastFailure = "none"
	}
}

// succeedSince checks that a change requested after then has been accepted.
func (c *clients) succeedSince(then time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(c.accepted, func(done change) bool { return done.asked.After(then) }) {
		return nil
	}
	return errors.New("no change was accepted; last failure: " + c.lastFailure)
}

// longestGap returns the longest interval after then without an accepted change.
func (c *clients) longestGap(then time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	var longest time.Duration
	for _, done := range append(slices.Clone(c.accepted), change{responded: time.Now()}) {
		if done.responded.After(then) {
			longest = max(longest, done.responded.Sub(then))
			then = done.responded
		}
	}
	return longest
}
