package traffic

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	// drainPause is the longest pause between two rounds.
	drainPause = time.Second
	// A short-lived nsqd is drained with a probability of one in drainOne.
	drainOne = 8
)

// drain keeps draining simulated nsqds, and records any later /publishers response that lists one
// of them. Only the short-lived nsqds from the visit method are drained, because their names are
// never reused.
func (t *Traffic) drain(ctx context.Context, r *rand.Rand) {
	drained := map[string]history.Moment{}
	for ctx.Err() == nil {
		replica, asked := pick(r, t.fleet.Replicas), t.now()
		for _, name := range publishers(ctx, replica) {
			if since, known := drained[name]; known {
				t.out.Add(history.Misdirection{Nsqd: name, Replica: replica.Name(), Drained: since, Asked: asked})
			} else if strings.HasPrefix(name, "visitor-") && r.IntN(drainOne) == 0 &&
				pick(r, t.fleet.Replicas).Post(ctx, "/producer/drain?node="+url.QueryEscape(name+":4151")) == nil {
				drained[name] = t.now()
			}
		}
		fleet.Hold(ctx, time.Duration(r.Int64N(int64(drainPause))))
	}
}

// publishers returns the nsqds that accept new messages, using a linearizable read.
func publishers(ctx context.Context, replica *fleet.Replica) (names []string) {
	a, err := replica.Get(ctx, "/publishers?consistency=linearizable")
	var response struct {
		Publishers []struct {
			Name string `json:"broadcast_address"`
		}
	}
	if err != nil || a.Status != http.StatusOK || json.Unmarshal(a.Body, &response) != nil {
		return nil
	}
	for _, p := range response.Publishers {
		names = append(names, p.Name)
	}
	return names
}
