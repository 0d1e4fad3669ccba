package ctl

import (
	"context"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// mostNsqdsNamed is how many nsqds a warning lists.
const mostNsqdsNamed = 5

// liveWarning returns the lines of the warning for deleting a topic, or one of its channels, that
// nsqds still have. It returns nil if no nsqd has it, or if the replica cannot tell. Call it before
// the deletion, which also removes the registrations.
func (p *program) liveWarning(ctx context.Context, topic, channel string) []string {
	nodes, err := p.client.nodes(ctx, linearizable)
	if err != nil {
		return nil
	}
	var nsqds []string
	for _, n := range withTopic(nodes, topic) {
		nsqds = append(nsqds, n.httpAddress())
	}
	kind, name, exists, effect := "topic", topic, "still exists", "consumers no longer find its messages"
	if channel != "" && len(nsqds) > 0 {
		kind, name, effect = "channel", channel, "other nsqds no longer create it with the topic"
		// Only /debug tells which nsqds have a channel, and the caller may lack the permission.
		if holders, err := p.client.holders(ctx); err == nil {
			nsqds = holders(topic, channel)
		} else {
			exists = "may still exist"
		}
	}
	if len(nsqds) == 0 {
		return nil
	}
	url := fmt.Sprintf("http://%s/%s/delete?%s", nsqds[0], kind, params("topic", topic, "channel", channel).Encode())
	return []string{
		fmt.Sprintf("lookupctl: warning: %s %s %s on %s, but %s",
			kind, name, exists, abbreviate(nsqds, mostNsqdsNamed), effect),
		"  to undo: lookupctl snapshot restore BACKUP, or restart the nsqds",
		"  to delete it and its messages, run for each nsqd: curl -X POST " + findings.Quote(url),
	}
}

// withTopic returns the nodes that have the topic, whether or not they are tombstoned for it.
func withTopic(nodes []Node, topic string) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool {
		return !slices.ContainsFunc(n.Topics, func(t NodeTopic) bool { return t.Name == topic })
	})
}
