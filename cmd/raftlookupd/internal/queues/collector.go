package queues

import (
	"context"
	"iter"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/internal/reach"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// maxTopicRounds bounds the running rounds for single topics, and so the connections to each nsqd. Further requests
// share the round for all topics.
const maxTopicRounds = 4

// Cluster is the part of cluster.Node that a Collector uses. Its methods do not block.
type Cluster interface {
	Identity() (id, name string)
	MachineOf(replicaID string) netip.Addr
	OfflineNsqds(*fsm.State) []string
}

// Collector reads the queues on demand. It is safe for concurrent use.
type Collector struct {
	cluster Cluster
	rule    reach.Rule
	// rows counts the topics and channels that all rounds hold, on each nsqd.
	rows atomic.Int64

	// mu guards the remaining fields, and round.readers.
	mu sync.Mutex
	// running is keyed by round.topic.
	running map[string]*round
	links   map[fsm.SessionKey]*link
}

// New returns a Collector.
func New(cluster Cluster, rule reach.Rule) *Collector {
	return &Collector{cluster: cluster, rule: rule, running: make(map[string]*round)}
}

// Read implements httpapi.QueueReader. It joins a round that is already running, so the counts can be older than the
// call by the duration of that round.
func (c *Collector) Read(
	ctx context.Context, state *fsm.State, topics []string, visible func(string) bool,
	nameOf func(fsm.ProducerInfo) string,
) (iter.Seq[api.TopicQueues], []api.UnansweredNsqd) {
	r, isNew := c.join(topics)
	if isNew {
		c.run(context.WithoutCancel(ctx), r, state) // Others may be waiting for it.
		c.mu.Lock()
		delete(c.running, r.topic)
		c.mu.Unlock()
		close(r.done)
	}
	<-r.done // ctx also ends when a client that still reads has closed its sending side.
	context.AfterFunc(ctx, func() { c.leave(r) })
	v := newView(r, topics, visible, nameOf)
	return v.totals, v.unanswered()
}

// join returns the round that serves the given topics, or all if there are none, and whether the caller must run it.
func (c *Collector) join(topics []string) (r *round, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var topic string
	if len(topics) == 1 && (c.running[topics[0]] != nil || len(c.running) < maxTopicRounds) {
		topic = topics[0]
	}
	if isNew = c.running[topic] == nil; isNew {
		c.running[topic] = &round{topic: topic, done: make(chan struct{})}
	}
	c.running[topic].readers++
	return c.running[topic], isNew
}

// leave ends a request. The rows of a round count until its last response has been sent, which a slow client delays.
func (c *Collector) leave(r *round) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.readers--; r.readers == 0 {
		c.rows.Add(-r.rows.Load())
	}
}

// Close closes the idle connections to nsqds, which otherwise last a few seconds.
func (c *Collector) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		l.replace(nil)
	}
}
