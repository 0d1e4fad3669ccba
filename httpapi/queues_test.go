package httpapi

import (
	"context"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// A topic or channel that no nsqd has reported must not look empty.
func TestQueueMetrics(t *testing.T) {
	topics := []api.TopicQueues{
		{Topic: "away", Unanswered: 1, Channels: []api.ChannelQueues{{Channel: "c"}}},
		{
			Topic:     "t",
			Backlog:   api.Backlog{Depth: 2, Paused: true},
			Nsqds:     1,
			Obstacles: []api.Obstacle{{Cause: api.TopicPaused, Depth: 2}},
			Channels: []api.ChannelQueues{{
				Channel:   "c",
				Delivery:  api.Delivery{Backlog: api.Backlog{Depth: 3}, InFlight: 4, Deferred: 5, Consumers: 6},
				Nsqds:     1,
				Obstacles: []api.Obstacle{{Cause: api.PartlyConsumed, Depth: 1}},
			}},
		},
	}
	s := New(Config{Replica: newFakeReplica(t), Queues: func(
		context.Context, *fsm.State, []string, func(string) bool, func(fsm.ProducerInfo) string,
	) (iter.Seq[api.TopicQueues], []api.UnansweredNsqd) {
		return slices.Values(topics), nil
	}})
	_, body := ask(s, queueMetricsPath, "")
	isComment := func(line string) bool { return strings.HasPrefix(line, "#") }
	samples := slices.DeleteFunc(strings.SplitAfter(body, "\n"), isComment)
	const want = `raftlookupd_topic_depth{topic="t"} 2
raftlookupd_topic_paused{topic="t"} 1
raftlookupd_topic_unanswered_nsqds{topic="away"} 1
raftlookupd_topic_unanswered_nsqds{topic="t"} 0
raftlookupd_channel_depth{topic="t",channel="c"} 3
raftlookupd_channel_in_flight{topic="t",channel="c"} 4
raftlookupd_channel_deferred{topic="t",channel="c"} 5
raftlookupd_channel_consumers{topic="t",channel="c"} 6
raftlookupd_channel_paused{topic="t",channel="c"} 0
raftlookupd_blocked_messages{topic="t",channel="",cause="topic_paused"} 2
raftlookupd_blocked_messages{topic="t",channel="c",cause="partly_consumed"} 1
`
	if got := strings.Join(samples, ""); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}
