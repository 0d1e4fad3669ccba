package ctl

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

const (
	watchPath = "/watch"
	// watchHeartbeat is sent so that the ids of events name the cluster: a replica of another one
	// then sends everything.
	watchHeartbeat = "10s"
)

func (p *program) watchCommand() *cobra.Command {
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "watch [TOPIC…]",
		Short: "Print changes of topics, channels and producers",
		Long: `watch prints a line when a topic, a channel or a producer is added or removed, and when a producer
is tombstoned or visible again. It watches the named topics, or all. Press Ctrl-C to end it.

watch asks for changes once per --interval, so it misses what is added and removed in between. If
the replica that answers is lost, watch continues at another one in --addr. With -o json it prints
one object per line. It does not work with nsqlookupd.`,
		Example: `  lookupctl watch
  lookupctl --addr lookup1,lookup2,lookup3 watch greetings orders
  lookupctl -o json watch | jq -r 'select(.event == "producer_removed") | .producer'`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			if interval < p.leastInterval {
				return usagef("--interval takes %s or more, not %s", p.leastInterval, interval)
			}
			w := &watchRun{program: p, only: args, interval: interval}
			if err := w.run(ctx); ctx.Err() == nil {
				return err
			}
			return nil // an interruption ends it without an error
		}),
	}
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "time between two requests for changes")
	return cmd
}

// watchRun is one run of watch.
type watchRun struct {
	*program
	only     []string // topics to watch; all if empty
	interval time.Duration

	id     string              // of the last event of /watch that was read
	topics map[string][]string // the channels of each topic, after that event
	last   contents            // what was seen at the last look; nil before the first
	lost   bool                // no replica answers
	base   string              // URL of the replica that answered last
}

func (w *watchRun) run(ctx context.Context) error {
	if err := w.look(ctx); err != nil {
		return err
	}
	w.base = w.client.serving()
	w.note("watching %s at %s until Ctrl-C", findings.Count(len(w.topics), "topic"), w.base)
	for await.Sleep(ctx, w.interval) {
		err := w.look(ctx)
		if errors.Is(err, errOutput) {
			return err
		}
		w.noteReplica(ctx, err)
	}
	return nil
}

// noteReplica prints once that no replica answers, and which one answers afterwards.
func (w *watchRun) noteReplica(ctx context.Context, err error) {
	base := w.client.serving()
	switch {
	case ctx.Err() != nil:
	case err != nil && !w.lost:
		w.lost = true
		w.note("%v; still trying", err)
	case err == nil && (w.lost || base != w.base):
		w.lost, w.base = false, base
		w.note("%s answers now", base)
	}
}

// look prints what has changed since the last look.
func (w *watchRun) look(ctx context.Context) error {
	before := w.last
	err := w.client.tryEach(ctx, http.MethodGet, watchPath, func(base string) error {
		err := w.read(ctx, base)
		var r *refusal
		if errors.As(err, &r) && r.code == "INVALID_LAST_EVENT_ID" { // release 0.1.0 has other ids
			w.id, w.topics = "", nil
			err = w.read(ctx, base)
		}
		return err
	})
	if err != nil || before == nil {
		return err
	}
	return w.printChanges(before, w.last)
}

// read asks one replica for what has changed. It changes w only if the replica answers everything.
func (w *watchRun) read(ctx context.Context, base string) error {
	id, topics, err := w.readTopics(ctx, base)
	if err != nil || id == w.id && w.last != nil {
		return err
	}
	// The events of /watch leave out tombstoned producers, and nsqds without topics.
	nodes, err := w.client.forReplicas(w.client.timeout, base).nodes(ctx, "")
	if err != nil {
		return err
	}
	now := contents{}
	now.add(topics, nodes)
	if len(w.only) > 0 {
		maps.DeleteFunc(now, func(e entry, _ bool) bool { return !slices.Contains(w.only, e.topic) })
	}
	w.id, w.topics, w.last = id, topics, now
	return nil
}

// The events of entries that are added and removed, by kind.
var (
	added   = map[string]string{"topic": "topic_created", "channel": "channel_created", "producer": "producer_added"}
	removed = map[string]string{"topic": "topic_deleted", "channel": "channel_deleted", "producer": "producer_removed"}
)

// printChanges prints the events that lead from one registry to the next.
func (w *watchRun) printChanges(from, to contents) error {
	var errs []error
	add := func(event string, e entry, text string) {
		now := w.clock().UTC().Truncate(time.Millisecond)
		errs = append(errs, w.show(Event{now, event, e.topic, e.channel, e.node}, func(pg *page) {
			pg.line("%s  %s", now.Local().Format(time.TimeOnly), text)
		}))
	}
	for _, e := range slices.Backward(from.sorted()) {
		if _, is := to[e]; !is {
			add(removed[e.kind()], e, "- "+e.String())
		}
	}
	for _, e := range to.sorted() {
		hidden, was := from[e]
		if !was {
			add(added[e.kind()], e, "+ "+e.String())
		}
		if to[e] && !hidden {
			add("tombstoned", e, "~ "+e.String()+" is tombstoned")
		}
		if hidden && !to[e] {
			add("tombstone_cleared", e, "~ "+e.String()+" is no longer tombstoned")
		}
	}
	return errors.Join(errs...)
}

// readTopics asks a replica's /watch (docs/discovery.md) for what has changed since the event w.id.
// It returns the id of the last event and the channels of each topic then. It ends the stream at
// the event "ready", after which only later changes would come.
func (w *watchRun) readTopics(ctx context.Context, base string) (id string, topics map[string][]string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, w.client.timeout, fmt.Errorf("no answer within %s", w.client.timeout))
	defer cancel()
	resp, err := w.client.open(ctx, http.MethodGet, base, watchPath,
		url.Values{"topic": w.only, "heartbeat": {watchHeartbeat}}, func(r *http.Request) {
			r.Header.Set("Last-Event-ID", w.id)
		})
	if err != nil {
		return "", nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	topics = map[string][]string{}
	maps.Copy(topics, w.topics)
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, int(w.client.limit))
	var event string
	var data Channels
	for lines.Scan() {
		field, value, _ := strings.Cut(lines.Text(), ": ")
		switch field {
		case "id":
			id = value
		case "event":
			event = value
		case "data":
			data = Channels{}
			if err := json.Unmarshal([]byte(value), &data); err != nil {
				return "", nil, unexpected(base, watchPath, excerpt([]byte(value)))
			}
		case "": // the event is complete
			switch event {
			case "resync":
				clear(topics)
			case "topic":
				topics[data.Topic] = data.Channels
			case "gone":
				delete(topics, data.Topic)
			case "ready":
				return id, topics, nil
			}
			event = ""
		}
	}
	return "", nil, noAnswerOf(ctx, base, cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
}

// entry is a topic, a channel or a producer. A producer with a topic is its registration for that topic.
type entry struct{ topic, channel, node string }

func (e entry) kind() string {
	switch {
	case e.node != "":
		return "producer"
	case e.channel != "":
		return "channel"
	}
	return "topic"
}

// String returns the entry for people, such as "channel archive of greetings".
func (e entry) String() string {
	name := e.channel + e.node // one of them is empty
	if name == "" || e.topic == "" {
		return e.kind() + " " + name + e.topic
	}
	return e.kind() + " " + name + " of " + e.topic
}

// contents has the entries of a registry. The value is true for registrations that are tombstoned.
type contents map[entry]bool

// add adds topics with their channels, and nodes. A registration that is there twice is tombstoned if one of them is.
func (c contents) add(topics map[string][]string, nodes []Node) {
	for topic, channels := range topics {
		c[entry{topic: topic}] = false
		for _, channel := range channels {
			c[entry{topic: topic, channel: channel}] = false
		}
	}
	for _, n := range nodes {
		c[entry{node: n.Node}] = false
		for _, t := range n.Topics {
			e := entry{topic: t.Name, node: n.Node}
			c[e] = c[e] || t.Tombstoned
		}
	}
}

// sorted returns the entries, each topic before its channels, and each producer before its registrations.
func (c contents) sorted() []entry {
	return slices.SortedFunc(maps.Keys(c), func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.topic, b.topic), cmp.Compare(a.channel, b.channel))
	})
}
