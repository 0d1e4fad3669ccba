package gossip

import (
	"encoding/json"
	"fmt"
	"net"
	"strconv"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// maxMeta is how many bytes an encoded Meta may have. memberlist panics beyond its MetaMaxSize.
const maxMeta = 512

// Meta describes a replica to the others. The JSON names are short, because it must fit into maxMeta bytes.
type Meta struct {
	ID          string `json:"i"`
	Incarnation uint64 `json:"b"` // of two nodes with one id the greater one counts
	Name        string `json:"n"`
	Cluster     string `json:"c,omitempty"` // id of its cluster, "" for none
	Version     string `json:"v,omitempty"` // of the program
	Expect      int    `json:"e,omitempty"` // -bootstrap-expect
	Reader      bool   `json:"r,omitempty"` // it never votes
	Left        bool   `json:"a,omitempty"` // it has left its cluster, and must not be added to it
	Host        string `json:"h"`           // of the ports TCP and HTTP
	TCP         int    `json:"t"`           // port for nsqds
	HTTP        int    `json:"p"`           // port for HTTP clients
	ClusterHost string `json:"k"`           // of ClusterPort
	ClusterPort int    `json:"l"`           // port for other replicas
	Format      uint64 `json:"w,omitempty"` // newest format of log entries that it knows; 0 for release 0.1.0
	Start       uint64 `json:"s,omitempty"` // Start and Nonce are its storage.Start
	Nonce       uint32 `json:"o,omitempty"`
	InForce     uint64 `json:"f,omitempty"` // format of log entries in force

	TLS certs.Use `json:"x,omitempty"` // at ClusterPort
}

// maxUnsealed is the part of it without the signature.
const maxUnsealed = maxMeta - sealLength

// encode returns m as JSON. If that has more than maxUnsealed bytes, it leaves out Start, Nonce, InForce, Version and
// TLS, which a greeting tells too. It returns an error if the rest is too long.
func (m Meta) encode() ([]byte, error) {
	b, err := json.Marshal(m)
	if err == nil && len(b) > maxUnsealed { // a long name and long addresses must still fit
		m.Start, m.Nonce, m.InForce, m.Version, m.TLS = 0, 0, 0, "", certs.NoTLS
		b, err = json.Marshal(m)
	}
	if err != nil {
		return nil, fmt.Errorf("encode gossip: %w", err)
	}
	if len(b) > maxMeta {
		return nil, fmt.Errorf("name and addresses take %d bytes, gossip has room for %d: shorten them",
			len(b), maxMeta)
	}
	return b, nil
}

// decodeMeta decodes what encode returned. It returns an error without an id or a name, or if b is longer than maxMeta.
func decodeMeta(b []byte) (Meta, error) {
	var m Meta
	if len(b) > maxMeta {
		return m, fmt.Errorf("decode gossip: %d bytes, and %d are possible", len(b), maxMeta)
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("decode gossip: %w", err)
	}
	if m.ID == "" || m.Name == "" {
		return m, fmt.Errorf("decode gossip: no id or no name")
	}
	return m, nil
}

// ClusterAddress returns the host:port for other replicas, "" for none.
func (m Meta) ClusterAddress() string { return JoinHostPort(m.ClusterHost, m.ClusterPort) }

// Addresses returns all addresses of the replica. gossip is the host:port of its gossip, which Meta does not hold.
func (m Meta) Addresses(gossip string) api.Addresses {
	return api.Addresses{
		TCP:     JoinHostPort(m.Host, m.TCP),
		HTTP:    JoinHostPort(m.Host, m.HTTP),
		Cluster: m.ClusterAddress(),
		Gossip:  gossip,
	}
}

// JoinHostPort returns host:port, or "" if port is 0.
func JoinHostPort(host string, port int) string {
	if port == 0 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}
