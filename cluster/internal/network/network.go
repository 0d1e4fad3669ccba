package network

import (
	"net"
	"net/netip"
	"strconv"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/predecessor"
)

// Network holds the addresses of a replica.
type Network struct {
	// Listener accepts connections to the cluster port. The replica closes it.
	Listener net.Listener
	// ClusterAdvertise is the host or host:port at which other replicas reach the cluster port. If
	// the field is empty, FindAddress detects the address.
	ClusterAdvertise string
	// TLS configures TLS on the cluster port. If it is nil, all connections are plaintext.
	TLS     *certs.Peers
	Clients ClientPorts
	Gossip  gossip.Config
	Without Without
	// GossipKeyFile, if set, names a file of gossip keys for a cluster that has no keys of its own.
	// See keys.Store.ReadFile.
	GossipKeyFile string
	// Former carries over the result of Replica.OwnAddresses when a replica is reopened within one
	// process.
	Former []netip.Addr
	// OnPeerElsewhere is set if the advertised addresses work only within this machine. When a replica
	// on another machine appears, this one calls the function and asks to be reopened with others.
	OnPeerElsewhere func()

	// configured holds the advertised addresses as they were before FindAddress filled them in.
	configured advertised
	// own holds the advertised IP addresses that FindAddress found on this machine.
	own []netip.Addr
	// guessed is true if FindAddress has chosen an address, until the route and a response confirm it.
	guessed bool
	// unrouted is true if no route to another replica backed that choice.
	unrouted bool
	// source is the chosen address if it was taken from the route to another replica, and otherwise the zero address.
	source netip.Addr
}

// advertised holds the values of Network.Gossip.Advertise and Network.ClusterAdvertise.
type advertised struct{ gossip, cluster string }

// Without describes the facilities that a standalone replica lacks.
type Without struct {
	// Ports explains why other replicas cannot connect to this one. Ports is empty if they can
	// connect.
	Ports string
	// Disk is true if the data path is deleted when the process exits.
	Disk bool
}

// ClientPorts describes where consumers and nsqds reach a replica.
type ClientPorts struct {
	Host      string
	TCP, HTTP int // TCP and HTTP are port numbers.
	// Describe, if set, adds information about the client ports to this replica's report. The
	// function must not block.
	Describe func(*diag.Report)
	// Migration tracks the nsqlookupds that this cluster replaces. It may be nil.
	Migration *predecessor.Migration
}

// Addresses returns the addresses of the client ports.
func (c ClientPorts) Addresses() api.Addresses {
	return api.Addresses{
		TCP:  net.JoinHostPort(c.Host, strconv.Itoa(c.TCP)),
		HTTP: net.JoinHostPort(c.Host, strconv.Itoa(c.HTTP)),
	}
}
