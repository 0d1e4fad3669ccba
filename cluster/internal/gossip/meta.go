package gossip

import (
	"encoding/json"
	"fmt"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// maxMeta bounds the size of an encoded Meta. memberlist panics if metadata exceeds its
// MetaMaxSize.
const maxMeta = 512

// Meta is what a replica announces about itself. The JSON names are short so that the encoded form
// fits in maxMeta bytes.
type Meta struct {
	ID string `json:"i"`
	// Incarnation increases with each start. If two nodes have the same ID, the one with the higher
	// incarnation is current.
	Incarnation uint64 `json:"b"`
	Name        string `json:"n"`
	// Cluster is the ID of the replica's cluster, or "" if it has none.
	Cluster string `json:"c,omitempty"`
	// Version is the version of raftlookupd.
	Version string `json:"v,omitempty"`
	// Expect is the value of -bootstrap-expect.
	Expect int `json:"e,omitempty"`
	// Reader is set if the replica must never be a voter.
	Reader bool `json:"r,omitempty"`
	// Left is set if the replica has left its cluster, and must not be added back.
	Left bool `json:"a,omitempty"`
	// Host, TCP and HTTP are where nsqds and HTTP clients reach the replica.
	Host string `json:"h"`
	TCP  int    `json:"t"`
	HTTP int    `json:"p"`
	// ClusterHost and ClusterPort are where other replicas reach this replica's cluster port.
	ClusterHost string `json:"k"`
	ClusterPort int    `json:"l"`
	// Format is the newest log entry format that the replica understands.
	Format uint64 `json:"w,omitempty"`
	// Start and Nonce are the fields of the replica's current storage.Start.
	Start uint64 `json:"s,omitempty"`
	Nonce uint32 `json:"o,omitempty"`
	// InForce is the log entry format that the cluster is currently using, as far as the replica
	// knows.
	InForce uint64 `json:"f,omitempty"`

	// TLS is the TLS mode of the cluster port.
	TLS certs.Use `json:"x,omitempty"`
}

// maxUnsealed is the largest encoded Meta that leaves room for a signature.
const maxUnsealed = maxMeta - sealLength

// encode returns m as JSON. If the JSON exceeds maxUnsealed, encode omits the fields Start, Nonce,
// InForce, Version and TLS. The handshake on the cluster port carries those fields too. encode
// returns an error if the remaining fields exceed maxMeta.
func (m Meta) encode() ([]byte, error) {
	b, err := json.Marshal(m)
	if err == nil && len(b) > maxUnsealed {
		m.Start = 0
		m.Nonce = 0
		m.InForce = 0
		m.Version = ""
		m.TLS = certs.NoTLS
		b, err = json.Marshal(m)
	}
	if err != nil {
		return nil, fmt.Errorf("encode gossip: %w", err)
	}
	if len(b) > maxMeta {
		return nil, fmt.Errorf("this replica's name and addresses need %d bytes, but gossip allows %d: shorten them",
			len(b), maxMeta)
	}
	return b, nil
}

// Check returns an error if m is too long to be announced.
func (m Meta) Check() error {
	_, err := m.encode()
	return err
}

// decodeMeta is the inverse of encode. It rejects input that is longer than maxMeta, or lacks an ID
// or a name.
func decodeMeta(b []byte) (Meta, error) {
	var m Meta
	if len(b) > maxMeta {
		return m, fmt.Errorf("decode gossip: %d bytes exceed the limit of %d", len(b), maxMeta)
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("decode gossip: %w", err)
	}
	if m.ID == "" || m.Name == "" {
		return m, fmt.Errorf("decode gossip: missing ID or name")
	}
	return m, nil
}

// ClusterAddress returns the host:port of the replica's cluster port, or "" if it has none.
func (m Meta) ClusterAddress() string { return JoinHostPort(m.ClusterHost, m.ClusterPort) }

// Addresses returns all of the replica's addresses. The caller supplies the gossip address, which
// is not part of Meta.
func (m Meta) Addresses(gossip string) api.Addresses {
	return api.Addresses{
		TCP:     JoinHostPort(m.Host, m.TCP),
		HTTP:    JoinHostPort(m.Host, m.HTTP),
		Cluster: m.ClusterAddress(),
		Gossip:  gossip,
	}
}
