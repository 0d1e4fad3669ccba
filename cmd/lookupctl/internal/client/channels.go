package client

import (
	"context"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// ChannelStates returns the channels of a topic with their declarations, or those of all topics if topic is empty. If
// IsUnavailableRoute accepts the error, the lookupd does not tell, or stores no declarations.
func (c *Client) ChannelStates(ctx context.Context, topic, consistency string) ([]api.ChannelState, error) {
	var response api.ChannelStates
	err := c.Get(ctx, api.ChannelStatesPath, Params("topic", topic, "consistency", consistency), &response)
	return response.Channels, err
}
