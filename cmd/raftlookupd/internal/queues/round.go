package queues

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/internal/reach"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

const (
	// patience is how long a round lasts after the latest good response. A fixed deadline would blame healthy nsqds
	// when the replica itself needs that long to decode a large fleet's responses.
	patience = 1750 * time.Millisecond
	// longestRound is well below the default timeouts of lookupctl and Prometheus.
	longestRound = 5 * time.Second

	// These bound the topics and channels of one nsqd, and Collector.rows. A row takes about 100 bytes.
	maxNsqdRows = 1 << 17
	maxRows     = 1 << 20
)

var (
	errOffline     = errors.New("it is offline, and its messages wait until it is back")
	errTimedOut    = errors.New("it did not respond in time")
	errInvalidName = errors.New("its response has an invalid topic or channel name")
	errNoRoom      = errors.New("this replica already holds too many counts; ask for a single topic")
)

// round is one call of each nsqd. It does not change once done is closed, except for readers.
type round struct {
	// topic is empty for all topics.
	topic   string
	done    chan struct{}
	readers int
	rows    atomic.Int64

	state *fsm.State
	nsqds []*nsqd
	// deleted holds the durable topics whose deletion the history remembers, and AllTopics if all were deleted at once.
	deleted map[string]bool
	// holders has the responses by topic, in the order of nsqds.
	holders map[string][]holder
}

// holder is a topic on the nsqd at an index of round.nsqds.
type holder struct {
	*nsqdapi.TopicStats
	nsqd int
}

// mayHave reports whether an nsqd may have a topic. A deletion in the registry alone leaves the topic on nsqds for
// which the registry does not list it.
func (r *round) mayHave(n *nsqd, topic string) bool {
	return n.has(topic) || (n.link != nil && (r.deleted[topic] || r.deleted[fsm.AllTopics]))
}

func deletedTopics(state *fsm.State) map[string]bool {
	deleted := make(map[string]bool)
	for _, r := range state.History(history.Filter{Kind: history.TopicDeleted}) {
		deleted[r.Topic] = !fsm.IsEphemeral(r.Topic) // These are deleted whenever their last consumer leaves.
	}
	return deleted
}

// run calls all nsqds at once, so that hung ones cost no more together than alone.
func (c *Collector) run(ctx context.Context, r *round, state *fsm.State) {
	r.state, r.nsqds, r.deleted = state, c.fleet(state), deletedTopics(state)
	// If the registry knows no nsqd of the topic, the history may have forgotten its deletion.
	if r.topic != "" && slices.ContainsFunc(r.nsqds, func(n *nsqd) bool { return n.has(r.topic) }) {
		r.nsqds = slices.DeleteFunc(r.nsqds, func(n *nsqd) bool { return !r.mayHave(n, r.topic) })
	}
	ctx, cancel := context.WithTimeout(ctx, longestRound)
	defer cancel()
	giveUp := time.AfterFunc(patience, cancel)
	defer giveUp.Stop()
	await.Each(r.nsqds, func(n *nsqd) {
		if n.link == nil {
			return
		}
		if n.topics, n.err = c.ask(ctx, r, n); n.err == nil {
			giveUp.Reset(patience)
		} else if ctx.Err() != nil {
			n.err = errTimedOut
		}
	})
	r.holders = make(map[string][]holder)
	for i, n := range r.nsqds {
		for j := range n.topics {
			r.holders[n.topics[j].Name] = append(r.holders[n.topics[j].Name], holder{&n.topics[j], i})
		}
	}
}

// ask returns an nsqd's topics. After the first time, that takes one request, because the start time in the response
// shows whether the same process is still at the address.
func (c *Collector) ask(ctx context.Context, r *round, n *nsqd) ([]nsqdapi.TopicStats, error) {
	if p := n.link.verified.Load(); p != nil {
		topics, err := c.read(ctx, r, n, p)
		if errors.Is(err, reach.ErrOtherNsqd) {
			n.link.replace(nil)
		}
		return topics, err
	}
	api, info, err := c.rule.Reach(ctx, n.session)
	if err != nil {
		api.HTTP.CloseIdleConnections()
		return nil, err
	}
	p := &process{api, info.StartTime}
	n.link.replace(p)
	return c.read(ctx, r, n, p)
}

func (c *Collector) read(ctx context.Context, r *round, n *nsqd, p *process) ([]nsqdapi.TopicStats, error) {
	var rows int64
	stats, err := p.api.StatsOf(ctx, reach.HTTPAddress(n.session.Nsqd), r.topic, func(name string) error {
		rows++
		switch {
		case c.rows.Add(1) > maxRows:
			return errNoRoom
		case rows > maxNsqdRows:
			return nsqdapi.ErrTooLarge
		case !fsm.ValidName(name):
			return errInvalidName
		}
		return nil
	})
	if err == nil && stats.StartTime != p.startTime {
		err = fmt.Errorf("%w, or it has just restarted", reach.ErrOtherNsqd)
	}
	if err != nil {
		c.rows.Add(-rows)
		return nil, err
	}
	r.rows.Add(rows)
	return stats.Topics, nil
}
