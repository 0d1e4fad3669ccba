package nsqds

import (
	"context"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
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

// readGaps returns the gaps of a topic, or of all topics if topic is empty, and the nsqds that have
// just disconnected.
func readGaps(ctx context.Context, c *client.Client, topic string) (gaps []topicGap, justLeft []string, err error) {
	var response api.MissingChannels
	err = c.Get(ctx, api.MissingChannelsPath, client.Params("topic", topic), &response)
	for _, n := range response.Nsqds {
		var nsqd client.Producer
		nsqd.BroadcastAddress, nsqd.TCPPort, nsqd.HTTPPort = n.BroadcastAddress, n.TCPPort, n.HTTPPort
		c.Names.Learn(nsqd)
		for _, t := range n.Topics {
			gaps = append(gaps, topicGap{LackingTopic: t, nsqd: nsqd.HTTPAddress()})
		}
	}
	return gaps, response.JustLeft, err
}

// ReadHolders returns a function that lists the nsqds on which a topic or channel exists. It is exact
// for the durable channels in registered.
func ReadHolders(ctx context.Context, c *client.Client, registered topology.Topics) (topology.Holders, error) {
	gaps, _, err := readGaps(ctx, c, "")
	if client.IsUnavailableRoute(err) {
		return HoldersFromDebug(ctx, c)
	} else if err != nil {
		return nil, err
	}
	nodes, err := c.Nodes(ctx, client.Linearizable)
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
			add(t.Name, n.HTTPAddress(), nil)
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

// ListsAllNsqds reports whether /nodes is known to list every registered nsqd. It omits those that
// have stopped sending PINGs.
func ListsAllNsqds(ctx context.Context, c *client.Client) bool {
	listed, listErr := c.Nodes(ctx, client.Linearizable)
	registered, err := c.Nsqds(ctx)
	return listErr == nil && err == nil && len(registered) <= len(listed)
}

// HoldersFromDebug is like holders, but works with any server, and includes ephemeral channels and
// the nsqds that have stopped sending PINGs. It needs the debug permission.
func HoldersFromDebug(ctx context.Context, c *client.Client) (topology.Holders, error) {
	var rows map[string][]client.Producer // keyed by category:topic:channel
	if err := c.Get(ctx, client.DebugPath, nil, &rows); err != nil {
		return nil, err
	}
	return func(topic, channel string) []string {
		category := "topic"
		if channel != "" {
			category = "channel"
		}
		var nsqds []string
		for _, row := range rows[category+":"+topic+":"+channel] {
			c.Names.Learn(row)
			nsqds = append(nsqds, row.HTTPAddress())
		}
		slices.Sort(nsqds)
		return slices.Compact(nsqds)
	}, nil
}
