package api

// QueuesPath is the route that serves Queues. Its topic parameter may be repeated.
const QueuesPath = "/queues"

// Queues is what the nsqds report about their topics and channels. It names each nsqd by its
// broadcast_address:http_port.
type Queues struct {
	// Topics is sorted by name. It omits a named topic that neither the registry nor an nsqd has.
	Topics []TopicQueues `json:"topics"`
	// Unanswered holds the nsqds of these topics whose messages no count includes, in address order.
	Unanswered []UnansweredNsqd `json:"unanswered"`
}

// TopicQueues describes a topic on all of its nsqds.
type TopicQueues struct {
	Topic string `json:"topic"`
	// Backlog counts the messages that the topic has not passed on to its channels.
	Backlog
	// Nsqds is the number of nsqds that responded and have the topic.
	Nsqds int `json:"nsqds"`
	// Unanswered is the number of the topic's nsqds in Queues.Unanswered. Unless it is 0, the counts of the topic
	// and of its channels are lower bounds, and there may be further obstacles.
	Unanswered int `json:"unanswered"`
	// Obstacles holds TopicPaused and NoChannel, which concern every channel.
	Obstacles []Obstacle `json:"obstacles"`
	// Channels holds the channels that the registry or any nsqd has, sorted by name.
	Channels []ChannelQueues `json:"channels"`
	// ByNsqd has a row for each of Nsqds, in address order, if the request named the topic.
	ByNsqd []NsqdBacklog `json:"by_nsqd,omitempty"`
}

// ChannelQueues describes a channel on all nsqds of its topic.
type ChannelQueues struct {
	Channel string `json:"channel"`
	Delivery
	// Nsqds is the number of nsqds that responded and have the channel.
	Nsqds int `json:"nsqds"`
	// Obstacles holds ChannelPaused, NoConsumer or PartlyConsumed, and ChannelMissing, in that order.
	Obstacles []Obstacle `json:"obstacles"`
	// ByNsqd has a row for each row of the topic's ByNsqd, in the same order. It is omitted if the topic's channels
	// would have more than MaxRowsByNsqd rows together, as when hundreds of nsqds each have a channel of their own.
	ByNsqd []NsqdDelivery `json:"by_nsqd,omitempty"`
}

// MaxRowsByNsqd bounds ChannelQueues.ByNsqd.
const MaxRowsByNsqd = 50_000

// Backlog is the state of a topic's or a channel's queue, on one nsqd or in total.
type Backlog struct {
	// Depth is the number of messages that wait in memory or on disk.
	Depth int64 `json:"depth"`
	// Uncounted reports that Depth is a lower bound, because an nsqd has lost count in a crash.
	Uncounted bool `json:"uncounted"`
	// Paused is true in a total if it is true on any nsqd.
	Paused bool `json:"paused"`
}

// Delivery is the state of a channel, on one nsqd or in total.
type Delivery struct {
	Backlog
	InFlight int64 `json:"in_flight"`
	Deferred int64 `json:"deferred"`
	// Consumers counts connections, so a total includes a consumer once for each nsqd that it reads from.
	Consumers int64 `json:"consumers"`
}

// NsqdBacklog is a topic on one nsqd.
type NsqdBacklog struct {
	Node string `json:"node"`
	Backlog
}

// NsqdDelivery is a channel on one nsqd.
type NsqdDelivery struct {
	Node string `json:"node"`
	// Missing reports that the nsqd has the topic, but not the channel. The counts are then 0.
	Missing bool `json:"missing"`
	Delivery
}

// ObstacleCause is the kind of an Obstacle.
type ObstacleCause string

// These are the values of ObstacleCause.
const (
	TopicPaused    ObstacleCause = "topic_paused"
	NoChannel      ObstacleCause = "no_channel" // the topic has no channel on these nsqds, and keeps its messages
	ChannelPaused  ObstacleCause = "channel_paused"
	NoConsumer     ObstacleCause = "no_consumer"     // on none of the nsqds that responded
	PartlyConsumed ObstacleCause = "partly_consumed" // no consumer on these nsqds, but on others
	ChannelMissing ObstacleCause = "channel_missing" // these nsqds have the topic, but not its registered channel
)

// MaxObstacleNodes bounds Obstacle.Nodes.
const MaxObstacleNodes = 3

// Obstacle is something that stops delivery on some nsqds, whether or not messages are waiting.
type Obstacle struct {
	Cause ObstacleCause `json:"cause"`
	// Nsqds is the number of nsqds that it concerns, and Nodes names the first MaxObstacleNodes of them.
	Nsqds int      `json:"nsqds"`
	Nodes []string `json:"nodes"`
	// Depth is the depth of the topic or the channel on those nsqds. It is 0 for ChannelMissing.
	Depth int64 `json:"depth"`
	// Summary says it for people, as a phrase that can follow the name of the topic or the channel and a colon:
	// "paused on 2 of 8 nsqds (a:4151, b:4151)", or "no consumer".
	Summary string `json:"summary"`
}

// Silence says why an nsqd's queues are unknown.
type Silence string

// These are the values of Silence.
const (
	NsqdOffline   Silence = "offline"    // it is connected to no replica, and was not called
	NsqdNotCalled Silence = "not_called" // the rule for addresses forbids the call, or another nsqd is at its address
	NsqdTimedOut  Silence = "timed_out"
	NsqdFailed    Silence = "failed" // the connection failed, or the response was unusable
)

// UnansweredNsqd is an nsqd whose queues are unknown.
type UnansweredNsqd struct {
	Node  string  `json:"node"`
	Cause Silence `json:"cause"`
	// Reason explains the cause to people, in one line of printable text.
	Reason string `json:"reason"`
}
