package fsm

import (
	"cmp"
	"strconv"
	"strings"
)

// ProducerInfo holds what an nsqd sends in IDENTIFY, in the form that listings show. Field names
// and order match nsqlookupd (nsqio/nsq, nsqlookupd/registration_db.go). The topology fields come
// from NSQ's master branch. They are omitted if the nsqd did not send them.
type ProducerInfo struct {
	// RemoteAddress is the host:port from which the nsqd connected.
	RemoteAddress    string `json:"remote_address"`
	Hostname         string `json:"hostname"`
	BroadcastAddress string `json:"broadcast_address"`
	TCPPort          int    `json:"tcp_port"`
	HTTPPort         int    `json:"http_port"`
	Version          string `json:"version"`
	TopologyZone     string `json:"topology_zone,omitempty"`
	TopologyRegion   string `json:"topology_region,omitempty"`
}

// Producer returns the key of the producer that the info describes.
func (i ProducerInfo) Producer() ProducerKey {
	return ProducerKey{Address: i.BroadcastAddress, Port: i.TCPPort}
}

// Node returns the name of the producer in /topic/tombstone: its broadcast address and HTTP port.
func (i ProducerInfo) Node() string {
	return i.BroadcastAddress + ":" + strconv.Itoa(i.HTTPPort)
}

// ip returns the IP address from which the nsqd has connected.
func (i ProducerInfo) ip() string {
	return i.RemoteAddress[:max(0, strings.LastIndexByte(i.RemoteAddress, ':'))]
}

func (i ProducerInfo) clone() ProducerInfo {
	i.RemoteAddress = strings.Clone(i.RemoteAddress)
	i.Hostname = strings.Clone(i.Hostname)
	i.BroadcastAddress = strings.Clone(i.BroadcastAddress)
	i.Version = strings.Clone(i.Version)
	i.TopologyZone = strings.Clone(i.TopologyZone)
	i.TopologyRegion = strings.Clone(i.TopologyRegion)
	return i
}

// ProducerKey identifies a producer, which is an nsqd, by its broadcast address and TCP port.
type ProducerKey struct {
	Address string
	Port    int
}

// String returns address:port.
func (k ProducerKey) String() string { return k.Address + ":" + strconv.Itoa(k.Port) }

func (k ProducerKey) compare(o ProducerKey) int {
	if c := strings.Compare(k.Address, o.Address); c != 0 {
		return c
	}
	return cmp.Compare(k.Port, o.Port)
}

// SessionKey identifies a session by the replica that accepted it, that replica's incarnation, and the
// number of the change that opened the session.
type SessionKey struct {
	Replica     string
	Incarnation uint64
	Number      uint64
}
