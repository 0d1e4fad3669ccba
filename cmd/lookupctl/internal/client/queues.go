package client

import (
	"context"
	"errors"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Queues returns what the nsqds hold of a topic, or of all topics if topic is empty.
func (c *Client) Queues(ctx context.Context, topic string) (api.Queues, error) {
	var queues api.Queues
	err := c.Get(ctx, api.QueuesPath, Params("topic", topic), &queues)
	if r, ok := errors.AsType[*ResponseError](err); ok && IsNotFound(r, "NOT_FOUND") {
		r.Reason = "this replica runs 1.5 or an earlier release, which cannot show queues; upgrade it, " +
			"choose another with --addr, or use nsqadmin"
		if c.IsNsqlookupd(ctx, r.base) {
			r.Reason = "this is nsqlookupd, which cannot show queues; give --addr a replica, or use nsqadmin"
		}
		return queues, r
	}
	return queues, err
}

// ProducerAt returns what a node of api.Queues tells about its nsqd, which is enough for HTTPAddress.
func ProducerAt(node string) Producer {
	p := Producer{Node: node}
	p.BroadcastAddress, p.HTTPPort = cutPort(node)
	return p
}
