package nsqdapi

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// These bound what the decoder of /stats holds in memory, besides the result.
const (
	maxStatsToken = 32 << 10
	maxStatsDepth = 16
)

// ErrTooLarge means that a response has been cut off.
var ErrTooLarge = errors.New("its response is too large")

// Stats is the part of an nsqd's /stats response that counts its undelivered messages.
type Stats struct {
	Health string `json:"health"`
	// StartTime is the same as in Info.
	StartTime int64        `json:"start_time"`
	Topics    []TopicStats `json:"topics"`
}

// TopicStats is a topic in Stats.
type TopicStats struct {
	Queue // not yet copied to the channels

	Name     string         `json:"topic_name"`
	Received uint64         `json:"message_count"`
	Paused   bool           `json:"paused"`
	Channels []ChannelStats `json:"channels"`
}

// ChannelStats is a channel in Stats.
type ChannelStats struct {
	Queue

	Name     string `json:"channel_name"`
	InFlight int64  `json:"in_flight_count"`
	Deferred int64  `json:"deferred_count"`
	Clients  int    `json:"client_count"`
	Paused   bool   `json:"paused"`
}

// Stats returns the counts of all topics and channels.
func (c Client) Stats(ctx context.Context, nsqd string) (Stats, error) {
	return c.StatsOf(ctx, nsqd, "", func(string) error { return nil })
}

// StatsOf is like Stats, but asks only for the given topic, unless that is empty. It calls admit with the name of each
// topic and channel as it arrives, and stops with admit's first error, so that the caller can bound its memory.
func (c Client) StatsOf(ctx context.Context, nsqd, topic string, admit func(name string) error) (Stats, error) {
	// nsqd 1.2.0 knows all of these but include_mem.
	query := url.Values{"format": {"json"}, "include_clients": {"false"}, "include_mem": {"false"}}
	if topic != "" {
		query.Set("topic", topic)
	}
	resp, err := c.send(ctx, http.MethodGet, nsqd, statsPath, query, nil)
	if err != nil {
		return Stats{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	return decodeStats(nsqd, resp.Body, admit)
}

func decodeStats(nsqd string, body io.Reader, admit func(name string) error) (s Stats, _ error) {
	type plainTopic TopicStats
	type plainChannel ChannelStats
	in := &statsReader{body: body}
	admitted := func(err error, name string) error {
		if err == nil {
			in.err = cmp.Or(in.err, admit(name))
		}
		return cmp.Or(err, in.err)
	}
	in.decoder = jsontext.NewDecoder(in, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	err := json.UnmarshalDecode(in.decoder, &s, json.WithUnmarshalers(json.JoinUnmarshalers(
		json.UnmarshalFromFunc(func(d *jsontext.Decoder, t *TopicStats) error {
			err := json.UnmarshalDecode(d, (*plainTopic)(t))
			return admitted(err, t.Name)
		}),
		json.UnmarshalFromFunc(func(d *jsontext.Decoder, c *ChannelStats) error {
			err := json.UnmarshalDecode(d, (*plainChannel)(c))
			return admitted(err, c.Name)
		}),
	)))
	switch {
	case in.err != nil:
		return Stats{}, fmt.Errorf("nsqd %s: %w", nsqd, in.err)
	case err != nil, s.Topics == nil && s.Health == "": // A proxy's own JSON must not pass for an empty nsqd.
		return Stats{}, unexpectedResponse(nsqd, statsPath)
	}
	_, _ = io.CopyN(io.Discard, body, 16) // A connection is reused only after the end of the body.
	return s, nil
}

// statsReader feeds a decoder, and cuts the response off before the decoder needs much memory.
type statsReader struct {
	body    io.Reader
	decoder *jsontext.Decoder
	read    int64
	// err is why the decoding has stopped, unless the fault is in the JSON.
	err error
}

func (r *statsReader) Read(p []byte) (int, error) {
	pending := r.read - r.decoder.InputOffset()
	if r.read > maxStatsResponse || pending > maxStatsToken || r.decoder.StackDepth() > maxStatsDepth {
		r.err = ErrTooLarge
		return 0, r.err
	}
	n, err := r.body.Read(p)
	if r.read += int64(n); err != nil && !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}
