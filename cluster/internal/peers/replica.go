package peers

import (
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// Replica holds the details of a replica that are common to handshakes, gossip, peers.json and the
// status.
type Replica struct {
	ID      string `json:"id,omitempty"`
	Name    string `json:"name,omitempty"`
	Version string `json:"version,omitempty"`
	// Format is the newest log entry format that the replica supports.
	Format uint64 `json:"level,omitempty"`
	// Incarnation increases with each start of the replica.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// Gossip, TCP and HTTP are the host:port addresses for gossip, nsqds and HTTP clients.
	Gossip string `json:"gossip,omitempty"`
	TCP    string `json:"tcp,omitempty"`
	HTTP   string `json:"http,omitempty"`
	// TLS is the TLS mode of the replica's cluster port.
	TLS certs.Use `json:"tls,omitempty"`
}

// Announced converts gossip metadata to a Replica. address is the replica's gossip host:port, or ""
// if that is unknown.
func Announced(m gossip.Meta, address string) Replica {
	at := m.Addresses(address)
	return Replica{
		ID:          m.ID,
		Name:        m.Name,
		Version:     m.Version,
		Format:      m.Format,
		Incarnation: m.Incarnation,
		Gossip:      at.Gossip,
		TCP:         at.TCP,
		HTTP:        at.HTTP,
		TLS:         m.TLS,
	}
}
