package api

import "time"

// MissingChannelsPath is the route that serves MissingChannels.
const MissingChannelsPath = "/cluster/missing-channels"

// JustLeftFor is how long MissingChannels lists an nsqd that has disconnected. The findings take up
// to 15 s to report it as offline.
const JustLeftFor = 30 * time.Second

// MissingChannels says which nsqds lack which registered channels.
type MissingChannels struct {
	Nsqds []LackingNsqd `json:"nsqds"`
	// JustLeft lists the nsqds that disconnected within JustLeftFor and are not back, as
	// broadcast_address:tcp_port. What they lack is unknown.
	JustLeft []string `json:"just_left"`
}

// LackingNsqd is an nsqd that lacks channels of some of its topics.
type LackingNsqd struct {
	BroadcastAddress string         `json:"broadcast_address"`
	TCPPort          int            `json:"tcp_port"`
	HTTPPort         int            `json:"http_port"`
	Topics           []LackingTopic `json:"topics"`
}

// LackingTopic is a topic of a LackingNsqd.
type LackingTopic struct {
	Topic   string   `json:"topic"`
	Missing []string `json:"missing"`
	// Owed holds those of Missing that the replicas create on the nsqd if they can.
	Owed []string `json:"owed,omitempty"`
	// Dropped holds those of Missing that this nsqd has deleted, or that another has deleted and none has.
	Dropped []string `json:"dropped,omitempty"`
	// HasChannel reports whether the nsqd has any channel of the topic.
	HasChannel bool `json:"has_channel"`
}
