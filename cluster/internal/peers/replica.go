package peers

import (
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// Replica describes a replica. Greetings, gossip and peers.json have the same of it, and the status shows it.
type Replica struct {
	ID          string    `json:"id,omitempty"`
	Name        string    `json:"name,omitempty"`
	Version     string    `json:"version,omitempty"`     // of the program
	Format      uint64    `json:"level,omitempty"`       // newest format of log entries that it knows
	Incarnation uint64    `json:"incarnation,omitempty"` // the greater one is newer
	Gossip      string    `json:"gossip,omitempty"`      // host:port of its gossip
	TCP         string    `json:"tcp,omitempty"`         // host:port for nsqds
	HTTP        string    `json:"http,omitempty"`        // host:port for HTTP clients
	TLS         certs.Use `json:"tls,omitempty"`         // at its cluster port
}

// Announced returns the replica that gossip describes. address is the host:port of its gossip, "" if that is not known.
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
