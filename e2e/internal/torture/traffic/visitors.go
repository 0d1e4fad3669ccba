package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	longestVisit = 40 * time.Second
	lookEvery    = time.Second
	// ghostBound is how long a departed nsqd may stay listed: the default -replica-grace, plus a
	// second for the commit, plus one polling interval.
	ghostBound = 60*time.Second + time.Second + lookEvery
)

// sighting identifies an nsqd in one replica's listing.
type sighting struct{ nsqd, replica string }

// visit simulates a succession of visitors: nsqds with unique names that stay for a while and never
// return.
func (t *Traffic) visit(ctx context.Context, client string, r *rand.Rand) {
	topics := topicNames("visited")
	for number := 1; ctx.Err() == nil; number++ {
		name := fmt.Sprint(client, "-", number)
		staying, leave := context.WithTimeout(ctx, time.Duration(r.Int64N(int64(longestVisit))))
		t.simulate(staying, name, topics, r)
		leave()
		t.endsForGood(name)
	}
}

// endsForGood records that no nsqd will use this broadcast address again.
func (t *Traffic) endsForGood(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stoppedAt[address] = t.now()
}

// lookForGhosts polls each replica's /nodes and records the departed nsqds that are still listed,
// until ctx is canceled.
func (t *Traffic) lookForGhosts(ctx context.Context) {
	for ctx.Err() == nil {
		for _, r := range t.fleet.Replicas {
			asked := t.now()
			a, err := r.Get(ctx, "/nodes")
			var nodes struct {
				Producers []struct {
					Name string `json:"broadcast_address"`
				}
			}
			if err != nil || a.Status != http.StatusOK || json.Unmarshal(a.Body, &nodes) != nil {
				continue
			}
			for _, p := range nodes.Producers {
				t.sawNsqd(sighting{p.Name, r.Name()}, asked)
			}
		}
		fleet.Hold(ctx, lookEvery)
	}
}

func (t *Traffic) sawNsqd(s sighting, at history.Moment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ended, known := t.stoppedAt[s.nsqd]
	if !known || at < ended {
		return
	}
	if t.ghosts[s] == nil {
		t.ghosts[s] = &history.Ghost{Nsqd: s.nsqd, Replica: s.replica, Ended: ended, Bound: ghostBound}
	}
	t.ghosts[s].Seen = at
}

func (t *Traffic) noteGhosts() {
	for _, g := range t.ghosts {
		t.out.Add(*g)
	}
}
