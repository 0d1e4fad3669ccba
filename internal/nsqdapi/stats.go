package nsqdapi

import (
	"context"
	"net/http"
	"net/url"
)

// Stats is the part of an nsqd's /stats response that counts its undelivered messages.
type Stats struct {
	Health string `json:"health"`
	Topics []struct {
		Queue // not yet copied to the channels

		Name     string `json:"topic_name"`
		Received uint64 `json:"message_count"`
		Paused   bool   `json:"paused"`
		Channels []struct {
			Queue

			Name     string `json:"channel_name"`
			InFlight int64  `json:"in_flight_count"`
			Deferred int64  `json:"deferred_count"`
			Clients  int    `json:"client_count"`
			Paused   bool   `json:"paused"`
		} `json:"channels"`
	} `json:"topics"`
}

// Stats returns the counts of all topics and channels.
func (c Client) Stats(ctx context.Context, nsqd string) (Stats, error) {
	var s Stats
	query := url.Values{"format": {"json"}, "include_clients": {"false"}, "include_mem": {"false"}}
	err := c.do(ctx, http.MethodGet, nsqd, statsPath, query, nil, &s)
	if err == nil && s.Topics == nil && s.Health == "" { // A proxy's own JSON must not pass for an empty nsqd.
		err = unexpectedResponse(nsqd, statsPath)
	}
	return s, err
}
