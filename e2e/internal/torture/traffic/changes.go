package traffic

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	// topicsAtOnce and topicLife limit the number of operations on one topic, because the check
	// package has to linearize those operations.
	topicsAtOnce = 4
	topicLife    = 8 * time.Second
	// operationTimeout is longer than a replica takes to fail a change or a read.
	operationTimeout = 4 * time.Second
	prefix           = "t"
)

// keepChanging keeps changing and reading the current topics through random replicas, until ctx is
// canceled.
func (t *Traffic) keepChanging(ctx context.Context, client string, r *rand.Rand) {
	// newestIndexes holds the newest index that the client has seen for each topic.
	newestIndexes := map[string]uint64{}
	for ctx.Err() == nil {
		topic := t.topic(r)
		o := history.Draw(r, newestIndexes[topic])
		o.Client = client
		o.Replica = pick(r, t.fleet.Replicas).Name()
		o.Topic = topic
		t.perform(ctx, &o)
		if o.Response != nil && o.Response.Exists {
			newestIndexes[topic] = max(newestIndexes[topic], o.Response.Index)
		}
		// Record the operation even if it was canceled, because it may have taken effect.
		t.out.Add(o)
		fleet.Hold(ctx, time.Duration(r.Int64N(int64(t.pause))))
	}
}

// Ask performs and records one specific operation, and returns it with its response.
func (t *Traffic) Ask(ctx context.Context, o history.Operation) history.Operation {
	t.uses(o.Topic)
	t.perform(ctx, &o)
	t.out.Add(o)
	return o
}

// perform sends the request and fills in the response.
func (t *Traffic) perform(ctx context.Context, o *history.Operation) {
	ctx, cancel := context.WithTimeout(ctx, operationTimeout+o.Wait)
	defer cancel()
	i := slices.IndexFunc(t.fleet.Replicas, func(r *fleet.Replica) bool { return r.Name() == o.Replica })
	method, path := o.Request()
	o.Start = t.now()
	response, err := t.fleet.Replicas[i].Ask(ctx, method, path)
	o.End = t.now()
	if err != nil {
		o.Message = err.Error()
		return
	}
	o.SetResponse(response.Status, response.Header, response.Body)
	t.mu.Lock()
	t.respondedCount++
	t.mu.Unlock()
}
