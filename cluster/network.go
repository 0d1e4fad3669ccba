package cluster

import (
	"errors"
	"net"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/predecessor"
)

// Network holds the addresses of a replica.
type Network struct {
	Listener         net.Listener // of the cluster port; the replica closes it
	ClusterAdvertise string       // host or host:port at which other replicas reach the cluster port; "" to find it out
	TLS              *certs.Peers // of the cluster port; nil for plain connections only
	Clients          ClientPorts
	Gossip           GossipConfig
	Without          Without
	GossipKeyFile    string // keys for a cluster that has none of its own, see keys.Store.ReadFile; "" for none
}

// Without says what a replica goes without, because it is to have no others.
type Without struct {
	Ports string // why other replicas cannot connect to this one, "" if they can
	Disk  bool   // the data path ends with this process
	// Replicas reports whether the network to and from the replica with an id is cut. Only tests
	// set it; nil means that none is.
	Replicas func(id string) bool
}

// ClientPorts says where clients and nsqds reach a replica.
type ClientPorts struct {
	Host      string
	TCP, HTTP int // ports
	// Describe adds what only these ports know to what the replica says of itself. It must not block, and may be nil.
	Describe func(*findings.Report)
	// Migration tracks the nsqlookupds that this cluster replaces. It may be nil.
	Migration *predecessor.Migration
}

// ErrKeyFile means that Config.GossipKeyFile is wrong.
var ErrKeyFile = keys.ErrFile

// Reload reads the files of Network.TLS and Network.GossipKeyFile again, and reports whether they
// have changed. New certificates count for new connections, and for those that could not be
// encrypted before. After an error the former content of that file stays in use.
func (r *Replica) Reload() (changed bool, err error) {
	newKeys, err := r.keys.ReadFile(r.cfg.GossipKeyFile, r.log)
	if newKeys {
		r.gossip.Rekey()
	}
	if r.cfg.TLS == nil {
		return newKeys, err
	}
	newCertificates, tlsErr := r.cfg.TLS.Reload()
	if newCertificates {
		r.port.DropPlain()
	}
	return newKeys || newCertificates, errors.Join(err, tlsErr)
}
