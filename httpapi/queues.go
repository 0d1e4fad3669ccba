package httpapi

import (
	"bufio"
	"context"
	"fmt"
	"iter"
	"net/http"
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

const queueMetricsPath = "/metrics/queues"

// QueueReader asks the nsqds of a state for the named topics, or for all if there are none. It may block for seconds.
// If visible is not nil, it selects the topics. nameOf returns the client's name for an nsqd. The topics may be
// iterated repeatedly until ctx is canceled, which the caller must do eventually.
type QueueReader func(
	ctx context.Context, state *fsm.State, named []string, visible func(topic string) bool,
	nameOf func(fsm.ProducerInfo) string,
) (iter.Seq[api.TopicQueues], []api.UnansweredNsqd)

// readQueues returns the two lists of api.Queues as the client of a request may see them.
func (s *Server) readQueues(r *http.Request, named ...string) (iter.Seq[api.TopicQueues], []api.UnansweredNsqd, error) {
	if s.cfg.Queues == nil {
		return nil, nil, api.ErrNotReady
	}
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, "")
	if err != nil {
		return nil, nil, err
	}
	nameOf := func(nsqd fsm.ProducerInfo) string { return s.Networks.Translate(r.RemoteAddr, nsqd).Node() }
	topics, unanswered := s.cfg.Queues(r.Context(), state, named, visibleTopics(r), nameOf)
	return topics, unanswered, nil
}

func (s *Server) queues(_ http.ResponseWriter, r *http.Request, _ query) response {
	named := r.URL.Query()["topic"]
	if slices.ContainsFunc(named, func(topic string) bool { return !fsm.ValidName(topic) }) {
		return responseInvalidTopic
	}
	topics, unanswered, err := s.readQueues(r, named...)
	if err != nil {
		return s.requestError(r, err)
	}
	return streamList(s, api.Queues{Topics: []api.TopicQueues{}, Unanswered: unanswered}, "topics", topics)
}

// gauge is a metric of /metrics/queues.
type gauge[T any] struct {
	name, help string
	value      func(T) int64
}

var (
	topicGauges = []gauge[api.TopicQueues]{
		{"raftlookupd_topic_depth", "Messages that a topic has not passed on to its channels.",
			func(t api.TopicQueues) int64 { return t.Depth }},
		{"raftlookupd_topic_paused", "1 if a topic is paused on any nsqd.",
			func(t api.TopicQueues) int64 { return oneIf(t.Paused) }},
		{"raftlookupd_topic_unanswered_nsqds", "nsqds of a topic that did not respond, and that no count includes.",
			func(t api.TopicQueues) int64 { return int64(t.Unanswered) }},
	}
	channelGauges = []gauge[api.ChannelQueues]{
		{"raftlookupd_channel_depth", "Messages that wait in a channel.",
			func(c api.ChannelQueues) int64 { return c.Depth }},
		{"raftlookupd_channel_in_flight", "Messages that consumers have received, but not finished.",
			func(c api.ChannelQueues) int64 { return c.InFlight }},
		{"raftlookupd_channel_deferred", "Messages that wait for their delay to end.",
			func(c api.ChannelQueues) int64 { return c.Deferred }},
		{"raftlookupd_channel_consumers", "Connections of consumers to a channel, on all nsqds.",
			func(c api.ChannelQueues) int64 { return c.Consumers }},
		{"raftlookupd_channel_paused", "1 if a channel is paused on any nsqd.",
			func(c api.ChannelQueues) int64 { return oneIf(c.Paused) }},
	}
)

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// showQueueMetrics has no sample for a topic on which no nsqd has reported, because 0 would pass for an empty queue.
// Valid names need no escapes.
func (s *Server) showQueueMetrics(_ http.ResponseWriter, r *http.Request) response {
	topics, _, err := s.readQueues(r)
	if err != nil {
		return s.requestError(r, err)
	}
	return s.streamed(formPlain, func(out *bufio.Writer) {
		family := func(name, help string, write func(api.TopicQueues)) {
			_, _ = fmt.Fprintf(out, "# HELP %[1]s %[2]s\n# TYPE %[1]s gauge\n", name, help)
			for t := range topics {
				if _, err := out.Write(nil); err != nil {
					return
				}
				write(t)
			}
		}
		const unanswered, blocked = "raftlookupd_topic_unanswered_nsqds", "raftlookupd_blocked_messages"
		for _, g := range topicGauges {
			family(g.name, g.help, func(t api.TopicQueues) {
				if t.Nsqds > 0 || g.name == unanswered {
					_, _ = fmt.Fprintf(out, "%s{topic=%q} %d\n", g.name, t.Topic, g.value(t))
				}
			})
		}
		for _, g := range channelGauges {
			family(g.name, g.help, func(t api.TopicQueues) {
				for _, c := range t.Channels {
					if c.Nsqds > 0 {
						_, _ = fmt.Fprintf(out, "%s{topic=%q,channel=%q} %d\n", g.name, t.Topic, c.Channel, g.value(c))
					}
				}
			})
		}
		family(blocked, "Depth on the nsqds where something stops delivery, by cause.", func(t api.TopicQueues) {
			write := func(channel string, obstacles []api.Obstacle) {
				for _, o := range obstacles {
					_, _ = fmt.Fprintf(out, "%s{topic=%q,channel=%q,cause=%q} %d\n",
						blocked, t.Topic, channel, o.Cause, o.Depth)
				}
			}
			write("", t.Obstacles)
			for _, c := range t.Channels {
				write(c.Channel, c.Obstacles)
			}
		})
	})
}
