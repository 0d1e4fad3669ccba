package client

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// lookupctl prints these types with `-o json`, so their fields must never be renamed or removed.

// Topics is the response of /topics.
type Topics struct {
	Topics []string `json:"topics"`
}

// Channels is the response of /channels, with its topic.
type Channels struct {
	Topic    string   `json:"topic"`
	Channels []string `json:"channels"`
	// States describes the channels. It is omitted if there are none, or if the lookupd stores no declarations.
	States []api.ChannelState `json:"states,omitempty"`
}

// Lookup is the response of /lookup, with its topic.
type Lookup struct {
	Topic     string     `json:"topic"`
	Channels  []string   `json:"channels"`
	Producers []Producer `json:"producers"` // sorted by node
}

// Producer is an nsqd.
type Producer struct {
	// broadcast_address:http_port, the form that `topic tombstone` accepts
	Node             string `json:"node"`
	RemoteAddress    string `json:"remote_address"`
	Hostname         string `json:"hostname"`
	BroadcastAddress string `json:"broadcast_address"`
	TCPPort          int    `json:"tcp_port"`
	HTTPPort         int    `json:"http_port"`
	Version          string `json:"version"`
	TopologyZone     string `json:"topology_zone"`
	TopologyRegion   string `json:"topology_region"`
}

// Node is an nsqd with its topics.
type Node struct {
	Producer
	Topics []NodeTopic `json:"topics"` // sorted by name
}

// NodeTopic is a topic of an nsqd.
type NodeTopic struct {
	Name       string `json:"name"`
	Tombstoned bool   `json:"tombstoned"`
}

// DisplayName returns the name by which lookupctl shows the producer to people.
func (p Producer) DisplayName() string { return p.BroadcastAddress + ":" + strconv.Itoa(p.TCPPort) }

// NodeName returns the value that identifies the producer in the node parameter of the HTTP API.
func (p Producer) NodeName() string { return p.BroadcastAddress + ":" + strconv.Itoa(p.HTTPPort) }

// HTTPAddress returns the address of the producer's HTTP API. Unlike NodeName, HTTPAddress
// puts an IPv6 address in brackets.
func (p Producer) HTTPAddress() string {
	return net.JoinHostPort(strings.Trim(p.BroadcastAddress, "[]"), strconv.Itoa(p.HTTPPort))
}

func (p Producer) compare(q Producer) int {
	return cmp.Or(strings.Compare(p.Node, q.Node), cmp.Compare(p.TCPPort, q.TCPPort),
		strings.Compare(p.RemoteAddress, q.RemoteAddress))
}

// RegisteredProducer returns the addresses that an nsqd of /cluster/nsqds has announced.
func RegisteredProducer(n api.Nsqd) Producer {
	p := Producer{BroadcastAddress: n.BroadcastAddress, TCPPort: n.TCPPort, HTTPPort: n.HTTPPort}
	p.Node = p.NodeName()
	return p
}

// DrainedProducer returns what is known about a drained nsqd, which may have disconnected.
func DrainedProducer(d api.Drained) Producer {
	p := Producer{Node: d.Node}
	p.BroadcastAddress, p.HTTPPort = cutPort(d.Node)
	_, p.TCPPort = cutPort(d.Producer)
	return p
}

// cutPort splits a host:port address in which an IPv6 host is written without brackets. A malformed
// port is returned as 0.
func cutPort(address string) (string, int) {
	colon := strings.LastIndexByte(address, ':')
	port, _ := strconv.Atoi(address[colon+1:])
	return address[:max(0, colon)], port
}
