package discoverytest

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// observations is what a client that asks every replica twice a second knows.
type observations struct {
	// servingSince is since when some replica has offered an nsqd, and freshSince since when some
	// replica has been up to date, without a break. Either is zero if none does.
	servingSince, freshSince time.Time
	// faultAt is when a replica was last out of date or down, and quorumLostAt is when all were.
	faultAt, quorumLostAt time.Time
	// backends holds the replicas that pass the balancer's health check.
	backends simulation.Cluster
}

// reading is one replica's state.
type reading struct {
	isReady, isFresh, isOverlay bool
	offered                     []string
}

func (s *scenario) observe(ctx context.Context) {
	for pause(ctx, 500*time.Millisecond) {
		var offered []string
		var ready simulation.Cluster
		overlays := make(map[*simulation.Replica][]string)
		fresh := 0
		for _, replica := range s.c.Running() {
			r := s.read(replica)
			if r.isReady {
				ready = append(ready, replica)
			}
			if r.isFresh {
				fresh++
				offered = append(offered, r.offered...)
			} else if r.isOverlay {
				overlays[replica] = r.offered
			}
		}
		s.mu.Lock()
		if len(ready) > 0 {
			s.backends = ready
		}
		// A partial view turns unready, and then no publisher reaches it through a balancer.
		for _, replica := range s.backends {
			offered = append(offered, overlays[replica]...)
		}
		track(&s.servingSince, len(offered) > 0)
		track(&s.freshSince, fresh > 0)
		if fresh < len(s.c) {
			s.faultAt = time.Now()
		}
		if fresh == 0 {
			s.quorumLostAt = time.Now()
		}
		for name, n := range s.nsqds {
			isLive := !n.isStopped && !n.mayBeDrained && n.drainedAt.IsZero()
			track(&n.offeredSince, isLive && slices.Contains(offered, name))
		}
		s.mu.Unlock()
	}
}

func (s *scenario) read(replica *simulation.Replica) (r reading) {
	resp, err := s.get(replica, "/publishers?topic=orders")
	if err != nil || resp.Code != http.StatusOK {
		return r
	}
	var body struct {
		Publishers []struct {
			Host string `json:"broadcast_address"`
		}
	}
	if err := json.Unmarshal(resp.Body, &body); err != nil {
		s.w.Errorf("%s: %v", replica, err)
	}
	for _, n := range body.Publishers {
		r.offered = append(r.offered, n.Host)
	}
	ms, err := strconv.Atoi(resp.Header.Get("X-Raftlookup-Last-Contact"))
	r.isFresh = err == nil && ms >= 0 && ms <= 1000
	r.isOverlay = resp.Header.Get("X-Raftlookup-Overlay") != ""
	if s.isBalanced {
		health, err := s.get(replica, "/readyz?for=lookups")
		r.isReady = err == nil && health.Code == http.StatusOK
	}
	return r
}

func (s *scenario) get(replica *simulation.Replica, target string) (simulation.Response, error) {
	ctx, cancel := context.WithTimeout(s.w.Context(), 100*time.Millisecond)
	defer cancel()
	return replica.Do(ctx, http.MethodGet, target, nil)
}

// track keeps the time since when something has held without a break.
func track(since *time.Time, holds bool) {
	if !holds {
		*since = time.Time{}
	} else if since.IsZero() {
		*since = time.Now()
	}
}

// pause waits, and reports whether ctx is still alive.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
