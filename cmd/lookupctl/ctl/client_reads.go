package ctl

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// The methods in this file sort every list that they return, because nsqlookupd's responses are
// unordered.

const (
	statusPath = "/cluster/status"
	debugPath  = "/debug"
	// linearizable is the consistency level of a read that sees every committed change.
	linearizable = "linearizable"
)

const (
	historyPath = "/cluster/history"
	nsqdsPath   = "/cluster/nsqds"
)

// status returns the status of the first replica that responds, with the members sorted by name and
// ID.
func (c *client) status(ctx context.Context) (*api.Status, error) {
	s := &api.Status{}
	if err := c.get(ctx, statusPath, nil, s); err != nil {
		return nil, err
	}
	// An empty list must be encoded as [], not as null.
	s.Members = append([]api.Member{}, s.Members...)
	slices.SortFunc(s.Members, func(a, b api.Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	// Release 0.2.0 does not report findings, so derive them here.
	if s.Summary.Title == "" {
		if s.Leader == "" {
			// The status does not say how long the cluster has been leaderless, so assume that it
			// has been leaderless for longer than an election takes.
			s.LeaderlessMS = time.Minute.Milliseconds()
		}
		s.Verdict = findings.Diagnose(findings.Facts{Status: *s, Now: c.clock()}).Verdict
	}
	return s, nil
}

func (c *client) topics(ctx context.Context, consistency string) ([]string, error) {
	var t Topics
	err := c.get(ctx, "/topics", params("consistency", consistency), &t)
	slices.Sort(t.Topics)
	return t.Topics, err
}

func (c *client) channels(ctx context.Context, topic, consistency string) ([]string, error) {
	var t Channels
	err := c.get(ctx, "/channels", params("topic", topic, "consistency", consistency), &t)
	slices.Sort(t.Channels)
	return t.Channels, err
}

// channelsOf returns the channels of each topic for which isWanted returns true. This takes a
// single request to raftlookupd, or one request per topic to nsqlookupd. serverName is the server's
// name in progress messages.
func (p *program) channelsOf(
	ctx context.Context,
	c *client,
	consistency, serverName string,
	isWanted func(topic string) bool,
) (map[string][]string, error) {
	var all struct {
		Topics   []string            `json:"topics"`
		Channels map[string][]string `json:"channels"` // nil if the server ignores channels=true
	}
	if err := c.get(ctx, "/topics", params("channels", "true", "consistency", consistency), &all); err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(all.Topics, func(topic string) bool { return !isWanted(topic) })
	topics := make(map[string][]string)
	if all.Channels != nil {
		for _, topic := range names {
			topics[topic] = all.Channels[topic]
		}
		return topics, nil
	}
	var mu sync.Mutex // guards topics
	stage := "reading channels " + serverName
	return topics, forEach(ctx, p, stage, names, func(ctx context.Context, topic string) error {
		channels, err := c.channels(ctx, topic, consistency)
		mu.Lock()
		defer mu.Unlock()
		topics[topic] = channels
		return err
	})
}

func (c *client) lookup(ctx context.Context, topic string) (Lookup, error) {
	var l Lookup
	err := c.get(ctx, "/lookup", params("topic", topic), &l)
	l.Topic = topic
	slices.Sort(l.Channels)
	for i, p := range l.Producers {
		l.Producers[i].Node = p.node()
	}
	slices.SortStableFunc(l.Producers, Producer.compare)
	return l, err
}

func (c *client) nodes(ctx context.Context, consistency string) ([]Node, error) {
	var response struct {
		Producers []struct {
			Producer
			Topics     []string `json:"topics"`
			Tombstones []bool   `json:"tombstones"` // parallel to Topics
		} `json:"producers"`
	}
	err := c.get(ctx, "/nodes", params("consistency", consistency), &response)
	nodes := []Node{}
	for _, p := range response.Producers {
		n := Node{p.Producer, []NodeTopic{}}
		n.Node = n.node()
		c.names.learn(n.Producer)
		for i, name := range p.Topics {
			n.Topics = append(n.Topics, NodeTopic{name, i < len(p.Tombstones) && p.Tombstones[i]})
		}
		slices.SortFunc(n.Topics, func(a, b NodeTopic) int { return strings.Compare(a.Name, b.Name) })
		nodes = append(nodes, n)
	}
	slices.SortStableFunc(nodes, func(a, b Node) int { return a.compare(b.Producer) })
	return nodes, err
}

// nsqds returns each nsqd with the replicas that it is connected to.
func (c *client) nsqds(ctx context.Context) ([]api.Nsqd, error) {
	var response api.Nsqds
	err := c.get(ctx, nsqdsPath, nil, &response)
	return response.Nsqds, err
}

// drained returns the drained nsqds. It returns nil if the request fails, as it does with older
// releases.
func (c *client) drained(ctx context.Context) []api.Drained {
	var response api.Nsqds
	_ = c.get(ctx, nsqdsPath, nil, &response)
	for _, d := range response.Drained {
		c.names.learn(drainedProducer(d))
	}
	return response.Drained
}
