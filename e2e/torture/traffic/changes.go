package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/torture/history"
)

const (
	// topicsAtOnce and topicLife limit the number of operations on one topic, because package check
	// has to linearize them.
	topicsAtOnce = 4
	topicLife    = 8 * time.Second
	// channelsOfTopic is the number of channel names in use: c0, c1 and so on.
	channelsOfTopic = 3
	// operationTimeout is longer than a replica takes to fail a change or a read.
	operationTimeout = 4 * time.Second
	blockingWait     = 2 * time.Second
	prefix           = "t"
)

// change keeps changing and reading the current topics through random replicas, until ctx is
// canceled.
func (t *Traffic) change(ctx context.Context, client string, r *rand.Rand) {
	known := map[string]uint64{} // the newest index that the client has seen of each topic
	for ctx.Err() == nil {
		topic := t.topic(r)
		o := draw(r, known[topic])
		o.Client = client
		o.Replica = pick(r, t.fleet.Replicas).Name()
		o.Topic = topic
		t.perform(ctx, &o)
		if o.Answer != nil && o.Answer.Exists {
			known[topic] = max(known[topic], o.Answer.Index)
		}
		t.out.Add(o) // even if canceled, because it may have taken effect
		fleet.Hold(ctx, time.Duration(r.Int64N(int64(t.pause))))
	}
}

// draw returns a random operation.
func draw(r *rand.Rand, known uint64) history.Operation {
	o := history.Operation{Channel: fmt.Sprint("c", r.IntN(channelsOfTopic))}
	switch n := r.IntN(100); {
	case n < 18:
		o.Action = history.CreateChannel
	case n < 30:
		o.Action = history.DeleteChannel
	case n < 36:
		o.Action = history.CreateTopic
	case n < 42:
		o.Action = history.DeleteTopic
	case n < 47:
		o.Action = history.Channels
	default:
		o.Action = history.Lookup
		o.Level = pick(r, []string{"linearizable", "linearizable", "linearizable", "leader", "local", ""})
		if r.IntN(4) == 0 {
			o.MaxStale = time.Second
		}
		if r.IntN(6) == 0 && known > 0 {
			o.AfterIndex = known
			o.Wait = blockingWait
		}
	}
	if !slices.Contains([]history.Action{history.CreateChannel, history.DeleteChannel}, o.Action) {
		o.Channel = ""
	}
	return o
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
	method, path := request(*o)
	o.Start = t.now()
	answer, err := t.fleet.Replicas[i].Ask(ctx, method, path)
	o.End = t.now()
	if err != nil {
		o.Message = err.Error()
		return
	}
	o.Status = answer.Status
	var body struct {
		Message  string
		Channels []string
	}
	if json.Unmarshal(answer.Body, &body) == nil {
		o.Message = body.Message
	}
	if !o.Action.Changes() && (answer.Status == http.StatusOK || answer.Status == http.StatusNotFound) {
		o.Answer = readAnswer(answer.Header)
		o.Answer.Exists = answer.Status == http.StatusOK
		o.Answer.Channels = body.Channels
	}
	t.mu.Lock()
	t.done++
	t.mu.Unlock()
}

func request(o history.Operation) (method, path string) {
	q := url.Values{"topic": {o.Topic}}
	if o.Channel != "" {
		q.Set("channel", o.Channel)
	}
	if o.Level != "" {
		q.Set("consistency", o.Level)
	}
	if o.MaxStale > 0 {
		q.Set("max_stale", o.MaxStale.String())
	}
	if o.AfterIndex > 0 {
		q.Set("index", strconv.FormatUint(o.AfterIndex, 10))
		q.Set("wait", o.Wait.String())
	}
	where := map[history.Action]string{history.CreateTopic: "/topic/create", history.DeleteTopic: "/topic/delete",
		history.CreateChannel: "/channel/create", history.DeleteChannel: "/channel/delete",
		history.Lookup: "/lookup", history.Channels: "/channels"}[o.Action]
	method = http.MethodGet
	if o.Action.Changes() {
		method = http.MethodPost
	}
	return method, where + "?" + q.Encode()
}

// readAnswer parses the headers that describe a read's freshness.
func readAnswer(h http.Header) *history.Answer {
	a := &history.Answer{
		Level:       h.Get("X-Raftlookup-Consistency"),
		Unconfirmed: h.Get("X-Raftlookup-Unconfirmed") == "true",
		Overlay:     h.Get("X-Raftlookup-Overlay") == "true",
	}
	a.Index, _ = strconv.ParseUint(h.Get("X-Raftlookup-Index"), 10, 64)
	a.Applied, _ = strconv.ParseUint(h.Get("X-Raftlookup-Applied-Index"), 10, 64)
	age, err := strconv.ParseInt(h.Get("X-Raftlookup-Last-Contact"), 10, 64)
	a.Age = time.Duration(age) * time.Millisecond
	if err != nil {
		a.Age = -1
	}
	return a
}
