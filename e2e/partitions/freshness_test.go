package partitions

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// made and madeChannel are the topic and channel that are created while the follower is
// partitioned.
const made, madeChannel = "made-during-the-cut", "archive"

// maxStale is the max_stale of the reads.
const maxStale = time.Second

// freshness polls a replica for the topic, through /lookup with max_stale and through /channels,
// and counts incorrect responses.
type freshness struct {
	replica *fleet.Replica
	stop    func()

	mu        sync.Mutex
	known     time.Time            // when the topic and its channel were acknowledged
	responses map[string]int       // counts by request and result
	contacts  map[string]int       // X-Raftlookup-Last-Contact values of responses that were too stale
	last      map[string]time.Time // time of the last response of each kind
}

// followFreshness starts polling r. The polling ends with checkFreshness or with the test.
func (s *scene) followFreshness(r *fleet.Replica) *freshness {
	ctx, cancel := context.WithCancel(s.ctx)
	f := &freshness{replica: r, responses: map[string]int{}, contacts: map[string]int{}, last: map[string]time.Time{}}
	var loops sync.WaitGroup
	loops.Go(func() { repeat(ctx, f.lookup) })
	loops.Go(func() { repeat(ctx, f.channels) })
	f.stop = func() { cancel(); loops.Wait() }
	s.Cleanup(f.stop)
	return f
}

func repeat(ctx context.Context, look func(context.Context)) {
	tick := time.NewTicker(fleet.Interval)
	defer tick.Stop()
	for {
		look(ctx)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// acknowledged records that the topic and its channel exist from now on.
func (f *freshness) acknowledged() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.known = time.Now()
}

// knownFor returns how long the topic had existed at the given time.
func (f *freshness) knownFor(at time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.known.IsZero() {
		return 0
	}
	return at.Sub(f.known)
}

func (f *freshness) count(response string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.responses[response]++
	f.last[response] = time.Now()
}

// These kinds of response violate a guarantee.
const (
	tooOld       = "lookup older than max_stale"
	falselyEmpty = "channels falsely empty"
)

func (f *freshness) lookup(ctx context.Context) {
	asked := time.Now()
	a, err := f.replica.Get(ctx, fmt.Sprintf("/lookup?topic=%s&max_stale=%v", made, maxStale))
	if err != nil || f.knownFor(asked) == 0 {
		return
	}
	f.count(fmt.Sprint("lookup ", a.Status))
	if a.Status == http.StatusNotFound && f.knownFor(asked) > maxStale {
		f.count(tooOld)
		f.mu.Lock()
		f.contacts[a.Header.Get("X-Raftlookup-Last-Contact")]++
		f.mu.Unlock()
	}
}

func (f *freshness) channels(ctx context.Context) {
	asked := time.Now()
	a, err := f.replica.Get(ctx, "/channels?topic="+made)
	if err != nil || f.knownFor(asked) == 0 {
		return
	}
	f.count(fmt.Sprint("channels ", a.Status))
	var body struct{ Channels []string }
	if a.Status == http.StatusOK &&
		(json.Unmarshal(a.Body, &body) != nil || !slices.Contains(body.Channels, madeChannel)) {
		f.count(falselyEmpty)
	}
}

// checkFreshness stops the polling, and fails the test if any response was incorrect. since is when
// the fault ended.
func (s *scene) checkFreshness(f *freshness, since time.Time) {
	s.Helper()
	f.stop()
	s.Logf("responses of %s: %v; last contact of the stale ones: %v", f.replica.Name(), f.responses, f.contacts)
	for _, bad := range []string{tooOld, falselyEmpty} {
		n := f.responses[bad]
		if n == 0 {
			s.row("responses: "+bad, "0")
			continue
		}
		s.row("responses: "+bad, "%d, the last %s after healing", n, seconds(f.last[bad].Sub(since)))
		s.Errorf("%d responses: %s", n, bad)
	}
	if f.responses["lookup 200"] == 0 {
		s.Error("the topic was never listed")
	}
}

// makeTopic creates the topic and its channel through a replica.
func (s *scene) makeTopic(at *fleet.Replica) {
	s.Helper()
	s.must(at.Create(s.ctx, made))
	s.must(at.Post(s.ctx, "/channel/create?topic="+made+"&channel="+madeChannel))
}

// hasMade checks that a local read on r finds the topic.
func (s *scene) hasMade(r *fleet.Replica) error {
	a, err := r.Get(s.ctx, "/lookup?topic="+made)
	if err == nil && a.Status != http.StatusOK {
		err = fmt.Errorf("%s: %d %s", r.Name(), a.Status, a.Body)
	}
	return err
}
