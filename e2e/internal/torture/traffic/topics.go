package traffic

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// retireAfter is a topic's lifetime. Deleting old topics keeps the registry small in a long run. A
// run that is shorter than this lifetime retires no topics, so each /watch client must know all
// topics when that run ends.
const retireAfter = 3 * time.Minute

type usedTopic struct {
	name  string
	since history.Moment
}

// topic returns a random current topic.
func (t *Traffic) topic(r *rand.Rand) string {
	return t.numbered(r.IntN(topicsAtOnce))
}

func (t *Traffic) numbered(number int) string {
	topic := fmt.Sprintf("%s%d-%d", prefix, t.now()/topicLife, number)
	t.uses(topic)
	return topic
}

func (t *Traffic) uses(topic string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Only current topics are in use, and they are at the end of the list.
	recent := t.topics[max(0, len(t.topics)-2*topicsAtOnce):]
	if !slices.ContainsFunc(recent, func(u usedTopic) bool { return u.name == topic }) {
		t.topics = append(t.topics, usedTopic{topic, t.now()})
	}
}

// retire deletes each topic when its lifetime is over, until ctx is canceled.
func (t *Traffic) retire(ctx context.Context, r *rand.Rand) {
	for next := 0; ctx.Err() == nil; {
		topic, due := t.due(next)
		if !due {
			fleet.Hold(ctx, time.Second)
			continue
		}
		o := history.Operation{Client: "retirer", Replica: pick(r, t.fleet.Replicas).Name(), Topic: topic}
		if t.readLast(ctx, &o) && t.deleteLast(ctx, o) {
			next++
		}
	}
}

// due returns the topic with the given number, and whether its lifetime is over.
func (t *Traffic) due(number int) (topic string, due bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if number >= len(t.topics) {
		return "", false
	}
	return t.topics[number].name, t.now()-t.topics[number].since > retireAfter
}

// readLast does the final read of a topic that is no longer being changed, and reports whether the
// read succeeded.
func (t *Traffic) readLast(ctx context.Context, o *history.Operation) bool {
	o.Action = history.Lookup
	o.Level = "linearizable"
	o.Final = true
	t.perform(ctx, o)
	t.out.Add(*o)
	return o.Response != nil
}

// deleteLast deletes the topic that was just read, and reports whether the topic is gone.
func (t *Traffic) deleteLast(ctx context.Context, read history.Operation) bool {
	o := history.Operation{Client: read.Client, Replica: read.Replica, Topic: read.Topic, Action: history.DeleteTopic}
	t.perform(ctx, &o)
	t.out.Add(o)
	return o.Status == http.StatusOK || o.Status == http.StatusNotFound
}
