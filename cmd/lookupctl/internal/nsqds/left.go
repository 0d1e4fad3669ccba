package nsqds

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// messagesLeft describes the messages that remain on an nsqd.
type messagesLeft struct {
	Topics   []topicLeft // topics that still hold messages, sorted by name
	Received uint64      // total messages published since the nsqd started
}

// topicLeft is a topic with messages that no consumer has finished.
type topicLeft struct {
	Name     string
	Messages int64    // queued, in flight and deferred, summed over the channels
	Stuck    []string // obstacles to delivery, such as "channel x has no consumer"
	// HasUncounted is set if the nsqd has lost count in a crash, so that Messages is only a lower bound.
	HasUncounted bool
}

// Messages returns a lower bound on the number of messages left.
func (l messagesLeft) Messages() (n int64) {
	for _, t := range l.Topics {
		n += t.Messages
	}
	return n
}

// String summarizes the remaining messages for an operator.
func (l messagesLeft) String() string {
	const most = 5
	texts := make([]string, 0, most)
	for _, t := range l.Topics[:min(len(l.Topics), most)] {
		text := fmt.Sprintf("%s %d", t.Name, t.Messages)
		if len(t.Stuck) > 0 {
			text += " (" + strings.Join(t.Stuck, ", ") + ")"
		}
		texts = append(texts, text)
	}
	if more := len(l.Topics) - most; more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more topics", more))
	}
	summary := fmt.Sprintf("%d left: %s", l.Messages(), strings.Join(texts, ", "))
	if slices.ContainsFunc(l.Topics, func(t topicLeft) bool { return t.HasUncounted }) {
		return "at least " + summary + "; the true number is unknown, because the nsqd reports a negative depth"
	}
	return summary
}

// stats is the subset of nsqd's /stats response that this package uses. See nsqd/stats.go in
// nsqio/nsq.
type stats struct {
	Health string `json:"health"`
	Topics []struct {
		nsqdapi.Queue // not yet copied to the channels

		Name     string `json:"topic_name"`
		Received uint64 `json:"message_count"`
		Paused   bool   `json:"paused"`
		Channels []struct {
			nsqdapi.Queue

			Name     string `json:"channel_name"`
			InFlight int64  `json:"in_flight_count"`
			Deferred int64  `json:"deferred_count"`
			Clients  int    `json:"client_count"`
			Paused   bool   `json:"paused"`
		} `json:"channels"`
	} `json:"topics"`
}

// left totals the messages of each topic.
func (s stats) left() (l messagesLeft) {
	for _, t := range s.Topics {
		l.Received += t.Received
		of := topicLeft{Name: t.Name, Messages: t.Messages(), HasUncounted: t.HasUncounted()}
		switch {
		case t.Messages() > 0 && t.Paused:
			of.Stuck = append(of.Stuck, "the topic is paused")
		case t.Messages() > 0 && len(t.Channels) == 0:
			of.Stuck = append(of.Stuck, "the topic has no channel")
		}
		for _, c := range t.Channels {
			waiting := c.Messages() + c.InFlight + c.Deferred
			of.Messages += waiting
			of.HasUncounted = of.HasUncounted || c.HasUncounted()
			switch {
			case waiting > 0 && c.Paused:
				of.Stuck = append(of.Stuck, "channel "+c.Name+" is paused")
			case waiting > 0 && c.Clients == 0:
				of.Stuck = append(of.Stuck, "channel "+c.Name+" has no consumer")
			}
		}
		if of.Messages > 0 {
			l.Topics = append(l.Topics, of)
		}
	}
	return l
}

// maxStats limits the size of a /stats response, in bytes. Each channel takes about 400 bytes.
const maxStats = 256 << 20

// askStats fetches a summary of the messages that remain on an nsqd. node has the form
// broadcast_address:http_port, with or without brackets around an IPv6 address.
func askStats(ctx context.Context, client *http.Client, node string) (messagesLeft, error) {
	// net.SplitHostPort cannot parse an IPv6 address without brackets.
	colon := strings.LastIndexByte(node, ':')
	if colon < 0 {
		return messagesLeft{}, fmt.Errorf("%q has no HTTP port", node)
	}
	url := "http://" + net.JoinHostPort(strings.Trim(node[:colon], "[]"), node[colon+1:]) +
		"/stats?format=json&include_clients=false&include_mem=false"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return messagesLeft{}, fmt.Errorf("create request: %w", err)
	}
	response, err := client.Do(request)
	if err != nil {
		return messagesLeft{}, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return messagesLeft{}, fmt.Errorf("%s returned %s", url, response.Status)
	}
	var resp struct {
		stats
		Data *stats `json:"data"` // the envelope that nsqd uses before version 1.0
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxStats)).Decode(&resp); err != nil {
		return messagesLeft{}, fmt.Errorf("read %s: %w", url, err)
	}
	if resp.Data != nil {
		resp.stats = *resp.Data
	}
	// A proxy's own response must not count as an empty nsqd.
	if resp.Topics == nil && resp.Health == "" {
		return messagesLeft{}, fmt.Errorf("%s did not return an nsqd's statistics", url)
	}
	return resp.left(), nil
}

// quietLooks is the number of consecutive polls that must find the nsqd empty and without new
// messages before it is considered safe to stop. The delay gives publishing clients time to poll
// /publishers and learn that the nsqd is drained.
const quietLooks = 3

// quietWatch decides when an nsqd is safe to stop. The zero value is ready to use.
type quietWatch struct {
	looks    int // consecutive polls that found the nsqd empty
	received uint64
	polled   bool
}

// Add records the result of a poll, and reports whether the nsqd is safe to stop. Call it about
// once a second.
func (w *quietWatch) Add(l messagesLeft) bool {
	if l.Messages() > 0 || l.Received != w.received {
		w.looks = 0
	}
	if l.Messages() == 0 {
		w.looks++
	}
	w.received = l.Received
	w.polled = true
	return w.looks > quietLooks
}

// Busy reports whether the nsqd has received messages since the previous poll.
func (w *quietWatch) Busy(l messagesLeft) bool { return w.polled && l.Received > w.received }
