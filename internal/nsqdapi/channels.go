package nsqdapi

import (
	"context"
	"net/http"
	"net/url"
	"slices"
)

// Topic is the state of a topic on one nsqd.
type Topic struct {
	Name   string `json:"topic_name"`
	Paused bool   `json:"paused"`
	// Depth is the number of messages that have not been copied to the channels yet.
	Depth    int       `json:"depth"`
	Channels []Channel `json:"channels"`
}

// Channel is a channel of a Topic.
type Channel struct {
	Name string `json:"channel_name"`
}

// HasChannel reports whether the topic has the named channel.
func (t Topic) HasChannel(name string) bool { return slices.Contains(t.Channels, Channel{name}) }

// Topic returns the state of a topic, or false if the nsqd does not have it.
func (c Client) Topic(ctx context.Context, nsqd, name string) (Topic, bool, error) {
	var stats struct {
		Topics []Topic `json:"topics"`
	}
	query := url.Values{"format": {"json"}, "topic": {name}, "include_clients": {"false"}, "include_mem": {"false"}}
	err := c.do(ctx, http.MethodGet, nsqd, "/stats", query, nil, &stats)
	for _, t := range stats.Topics { // Old versions of nsqd ignore the topic parameter.
		if t.Name == name {
			return t, true, err
		}
	}
	return Topic{}, false, err
}

// AddChannels creates channels in a topic. nsqd hands a topic's backlog to the channels that exist as
// soon as there is one, so the topic is paused meanwhile if messages may be waiting. A topic that was
// paused stays paused. Otherwise it is unpaused even after a failure, and unpauseErr is set if that fails.
func (c Client) AddChannels(ctx context.Context, nsqd string, t Topic, channels []string) (err, unpauseErr error) {
	if !t.Paused && (len(t.Channels) == 0 || t.Depth > 0) {
		post := func(ctx context.Context, path string) error {
			return c.do(ctx, http.MethodPost, nsqd, path, url.Values{"topic": {t.Name}}, nil, nil)
		}
		// A request that fails may still have paused the topic.
		defer func() { unpauseErr = post(context.WithoutCancel(ctx), "/topic/unpause") }()
		err = post(ctx, "/topic/pause")
	}
	for i := 0; i < len(channels) && err == nil; i++ {
		err = c.CreateChannel(ctx, nsqd, t.Name, channels[i])
	}
	return err, nil
}
