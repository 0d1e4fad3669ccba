package cluster

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/elections"
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/predecessor"
)

// Bounds on the connections that one replica may hold open here.
const (
	maxJournals = 8  // a sound one has two for a moment
	maxCalls    = 64 // by HTTP; a sound one has one for each call under way
)

// GossipConfig holds the addresses of gossip, and those where it looks for other replicas.
type GossipConfig = gossip.Config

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

// handleCalls adds the handlers of the HTTP calls that other replicas make over the cluster port.
// Replicas that are not part of the cluster yet may make the first ones.
func handleCalls(all *http.ServeMux, r *Replica) {
	members := http.NewServeMux()
	all.HandleFunc("GET "+wire.StatsPath, func(w http.ResponseWriter, req *http.Request) {
		s := statsOf(r)
		if s.Cluster == "" {
			s.Objection = r.membership.Objection()
		}
		if !wire.Trusts(req.Context(), r.view.Port) {
			s.Report = findings.Report{}
		} else if about := req.URL.Query().Get("about"); about != "" {
			s.About = r.view.FailureDetector.About(strings.Split(about, ","))
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(s)
	})
	all.HandleFunc("GET "+wire.AdmissionPath, r.leader.ServeAdmission)
	all.Handle(wire.KeysPath, wire.ServeKeys(r.view.Port, func() string {
		return r.view.Term().Leader
	}, r.membership.MayJoin))
	all.HandleFunc("/", r.view.Port.MembersOnly(members.ServeHTTP))
	members.HandleFunc("POST "+duties.RequestsPath, r.leader.ServeRequest)
	members.HandleFunc("GET "+duties.ReachPath, r.leader.ServeReach)
	members.HandleFunc("GET "+elections.EndedPath, r.network.succession.Serve)
	members.HandleFunc("GET "+elections.AccessPath, r.network.access.Serve)
	members.HandleFunc("POST "+wire.ProbePath, wire.ServeProbe)
	members.HandleFunc("POST "+grantsPath, r.serveGrants)
	r.reads.RegisterHandlers(members)
}

// GossipPort returns the port on which gossip listens.
func (r *Replica) GossipPort() int { return r.view.Gossip.Port }

// seeds returns the gossip addresses at which this replica looks for others: those of -join, and those that the data
// path has stored.
func seeds(cfg Config, data *storage.DataPath) []string {
	if cfg.Left {
		return nil
	}
	known := data.Identity()
	return slices.Concat(gossip.WithPorts(cfg.Gossip.Join), known.Given, known.Peers)
}

// Reload reads the files of Network.TLS and Network.GossipKeyFile again, and reports whether they
// have changed. New certificates count for new connections, and for those that could not be
// encrypted before. After an error the former content of that file stays in use.
func (r *Replica) Reload() (changed bool, err error) {
	newKeys, err := r.view.Port.Keys.ReadFile(r.cfg.GossipKeyFile, r.log)
	if newKeys {
		r.view.Gossip.Rekey()
	}
	if r.cfg.TLS == nil {
		return newKeys, err
	}
	newCertificates, tlsErr := r.cfg.TLS.Reload()
	if newCertificates {
		r.view.Port.DropPlain()
	}
	return newKeys || newCertificates, errors.Join(err, tlsErr)
}
