package api

import "time"

const (
	// PausesPath is the route that serves Pauses.
	PausesPath = "/cluster/pauses"
	// RecordPausePath is the route with which a client records that it pauses a topic on an nsqd.
	RecordPausePath = "/topic/record-pause"
)

// CopyHeader says that a request only copies channels from another registry. Replicas do not take such a channel for
// declared, because it may belong on one host, or have been deleted on the nsqds.
const CopyHeader = "X-Raftlookup-Copy"

// DeclareHeader makes a request declare the channels that it creates, even those that the registry has or has deleted.
const DeclareHeader = "X-Raftlookup-Declare"

// Pauses lists the repairs that were interrupted, and may have left a topic paused on an nsqd.
type Pauses struct {
	Pauses []Pause `json:"pauses"`
}

// Pause is one such repair.
type Pause struct {
	ID               string    `json:"id"`
	Topic            string    `json:"topic"`
	Since            time.Time `json:"since"`
	BroadcastAddress string    `json:"broadcast_address"`
	TCPPort          int       `json:"tcp_port"`
	HTTPPort         int       `json:"http_port"`
	Hostname         string    `json:"hostname"`
	// Channels holds those to create before the topic is unpaused. If Partial is set, they are needed only if
	// messages are waiting.
	Channels []string `json:"channels"`
	Partial  bool     `json:"partial"`
}
