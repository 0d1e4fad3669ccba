package ctl

import (
	"context"
	"net/http"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// topicGap is a topic on one nsqd that lacks some of its channels.
type topicGap struct {
	api.LackingTopic
	// nsqd is the nsqd's HTTP address.
	nsqd string
	// guessed is set if the server could not say what the nsqd has, so that only the nsqd can.
	guessed bool
}

// gaps returns the gaps of a topic, or of all topics if topic is empty, and the nsqds that have
// just disconnected.
func (c *client) gaps(ctx context.Context, topic string) (gaps []topicGap, justLeft []string, err error) {
	var response api.MissingChannels
	err = c.get(ctx, api.MissingChannelsPath, params("topic", topic), &response)
	for _, n := range response.Nsqds {
		var nsqd Producer
		nsqd.BroadcastAddress, nsqd.TCPPort, nsqd.HTTPPort = n.BroadcastAddress, n.TCPPort, n.HTTPPort
		c.names.learn(nsqd)
		for _, t := range n.Topics {
			gaps = append(gaps, topicGap{LackingTopic: t, nsqd: nsqd.httpAddress()})
		}
	}
	return gaps, response.JustLeft, err
}

// isUnavailableRoute reports whether a server lacks a route, as nsqlookupd and earlier releases may, or
// denies it to this client.
func isUnavailableRoute(err error) bool {
	status := statusOf(err)
	return status >= http.StatusBadRequest && status < http.StatusInternalServerError
}

// holders returns a function that lists the nsqds on which a topic or channel exists. It is exact
// for the durable channels in registered.
func (c *client) holders(ctx context.Context, registered topology.Topics) (topology.Holders, error) {
	gaps, _, err := c.gaps(ctx, "")
	if isUnavailableRoute(err) {
		return c.holdersFromDebug(ctx)
	} else if err != nil {
		return nil, err
	}
	nodes, err := c.nodes(ctx, linearizable)
	if err != nil {
		return nil, err
	}
	// missing maps each topic to its nsqds, and each nsqd to the channels that it lacks.
	missing := make(map[string]map[string][]string)
	add := func(topic, nsqd string, channels []string) {
		if missing[topic] == nil {
			missing[topic] = make(map[string][]string)
		}
		missing[topic][nsqd] = channels
	}
	for _, n := range nodes {
		for _, t := range n.Topics {
			add(t.Name, n.httpAddress(), nil)
		}
	}
	for _, g := range gaps {
		add(g.Topic, g.nsqd, g.Missing)
	}
	return func(topic, channel string) (nsqds []string) {
		isRegistered := channel == "" || slices.Contains(registered[topic], channel)
		for nsqd, channels := range missing[topic] {
			if isRegistered && !slices.Contains(channels, channel) {
				nsqds = append(nsqds, nsqd)
			}
		}
		slices.Sort(nsqds)
		return nsqds
	}, nil
}

// listsAllNsqds reports whether /nodes is known to list every registered nsqd. It omits those that
// have stopped sending PINGs.
func (c *client) listsAllNsqds(ctx context.Context) bool {
	listed, listErr := c.nodes(ctx, linearizable)
	registered, err := c.nsqds(ctx)
	return listErr == nil && err == nil && len(registered) <= len(listed)
}

// holdersFromDebug is like holders, but works with any server, and includes ephemeral channels and
// the nsqds that have stopped sending PINGs. It needs the debug permission.
func (c *client) holdersFromDebug(ctx context.Context) (topology.Holders, error) {
	var rows map[string][]Producer // keyed by category:topic:channel
	if err := c.get(ctx, debugPath, nil, &rows); err != nil {
		return nil, err
	}
	return func(topic, channel string) []string {
		category := "topic"
		if channel != "" {
			category = "channel"
		}
		var nsqds []string
		for _, row := range rows[category+":"+topic+":"+channel] {
			c.names.learn(row)
			nsqds = append(nsqds, row.httpAddress())
		}
		slices.Sort(nsqds)
		return slices.Compact(nsqds)
	}, nil
}
