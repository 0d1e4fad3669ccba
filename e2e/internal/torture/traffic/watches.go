package traffic

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	// streamLife limits the duration of one stream, which forces clients to resume often.
	streamLife  = 15 * time.Second
	markTimeout = 30 * time.Second
)

// watch follows /watch, resuming at a random replica whenever a stream ends, until ctx is canceled.
func (t *Traffic) watch(ctx context.Context, client string, r *rand.Rand) {
	last := ""
	for stream := 1; ctx.Err() == nil; stream++ {
		replica := pick(r, t.fleet.Replicas)
		t.follow(ctx, replica, history.Event{Client: client, Replica: replica.Name(), Stream: stream}, &last)
		fleet.Hold(ctx, fleet.Interval)
	}
}

// follow reads one stream to its end. The argument named "last" holds the event ID to resume from,
// and is updated as events arrive.
func (t *Traffic) follow(ctx context.Context, replica *fleet.Replica, e history.Event, last *string) {
	ctx, cancel := context.WithTimeout(ctx, streamLife)
	defer cancel()
	header := http.Header{}
	if *last != "" {
		header.Set("Last-Event-ID", *last)
	}
	body, err := replica.Stream(ctx, "/watch", header)
	if err != nil {
		return
	}
	defer body.Close()
	history.ReadEvents(body, func(got history.Event) {
		got.Client = e.Client
		got.Replica = e.Replica
		got.Stream = e.Stream
		got.At = t.now()
		if got.Topic == "" || strings.HasPrefix(got.Topic, prefix) {
			t.out.Add(got)
		}
		t.recordEvent(got)
		*last = cmp.Or(got.ID, *last)
	})
}

// recordEvent records that a client has received a topic. The mark method waits for these records.
func (t *Traffic) recordEvent(e history.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e.Kind == "topic" {
		t.marked[e.Client+" "+e.Topic] = e.ID
	}
}

// mark creates one last topic through each replica as an end marker, and waits until every /watch
// client has received the last marker. Replicas apply changes in order, so all earlier changes are
// applied before the markers, even a change whose request was canceled in flight.
func (t *Traffic) mark(ctx context.Context) error {
	var topic string
	for _, replica := range t.fleet.Replicas {
		topic = prefix + "-end-" + replica.Name()
		if err := t.makeLast(ctx, replica.Name(), topic); err != nil {
			return err
		}
	}
	_, err := fleet.Until(ctx, markTimeout, func() error {
		t.mu.Lock()
		defer t.mu.Unlock()
		for i := range watchers {
			client := fmt.Sprint("watcher-", i+1)
			if t.marked[client+" "+topic] == "" {
				return fmt.Errorf("%s has not received the last topic", client)
			}
		}
		return nil
	})
	return err
}

func (t *Traffic) makeLast(ctx context.Context, replica, topic string) error {
	t.uses(topic)
	_, err := fleet.Until(ctx, markTimeout, func() error {
		o := history.Operation{Client: "marker", Replica: replica, Action: history.CreateTopic, Topic: topic}
		t.perform(ctx, &o)
		t.out.Add(o)
		if o.Status != http.StatusOK {
			return fmt.Errorf("create the last topic at %s: %d %s", replica, o.Status, o.Message)
		}
		return nil
	})
	return err
}
