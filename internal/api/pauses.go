package api

import "time"

const (
	// PausesPath is the route that serves Pauses.
	PausesPath = "/cluster/pauses"
	// RecordPausePath is the route with which a client records that it pauses a topic on an nsqd.
	RecordPausePath = "/topic/record-pause"
)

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
