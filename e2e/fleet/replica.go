package fleet

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/e2e/netlab"
)

// Default ports of the programs.
const (
	replicaTCP  = "4160"
	replicaHTTP = "4161"
	clusterPort = "4162"
	// GossipPort is for TCP and UDP.
	GossipPort = 4163
)

// Replica is one raftlookupd.
type Replica struct {
	*netlab.Node
	Process *netlab.Process // of its last start
	Program string          // for its next start; the fleet's if empty

	fleet *Fleet
	args  []string
	at    []string // flags with addresses

	secured atomic.Bool // its process demands TLS
}

// Name returns the name of the replica, which is also that of its node.
func (r *Replica) Name() string { return r.Node.Name }

// Start starts the replica, and does not wait.
func (r *Replica) Start() error { return r.StartAs(cmp.Or(r.Program, r.fleet.programs.Raftlookupd)) }

// StartAs starts another program on the replica's data path, with more flags. Only the fleet's own
// program gets the flags of Security.
func (r *Replica) StartAs(program string, more ...string) (err error) {
	args, s := slices.Concat(r.at, r.args, more), r.fleet.Security
	r.secured.Store(s != nil && program == r.fleet.programs.Raftlookupd)
	if r.secured.Load() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if err := s.equip(r); err != nil {
			return err
		}
		args = append(args, secureFlags...)
	}
	r.Process, err = r.Node.Start("raftlookupd", program, args...)
	return err
}

// Readdress updates the addresses in the flags of the next start. Names stay.
func (r *Replica) Readdress() {
	if r.fleet.named {
		return
	}
	var all []string
	for _, other := range r.fleet.Replicas {
		all = append(all, other.PeerIP())
	}
	r.at = []string{"-broadcast-address", r.PeerIP(), "-join", strings.Join(all, ",")}
}

// DataPath returns the data path of the replica.
func (r *Replica) DataPath() string { return filepath.Join(r.Dir, "data") }

// Answer is an answer of an HTTP server.
type Answer struct {
	Status int
	Header http.Header
	Body   []byte
}

// ask sends a request. base is the URL of the server.
func ask(ctx context.Context, client *http.Client, method, base, path string) (Answer, error) {
	req, err := http.NewRequestWithContext(ctx, method, base+path, nil)
	if err != nil {
		return Answer{}, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return Answer{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return Answer{Status: resp.StatusCode, Header: resp.Header, Body: body}, err
}

// succeed sends a request that must be answered 200, and decodes the answer into out unless that is nil.
func (f *Fleet) succeed(ctx context.Context, method, base, path string, out any) error {
	a, err := ask(ctx, f.client, method, base, path)
	switch {
	case err != nil:
		return err
	case a.Status != http.StatusOK:
		return fmt.Errorf("%s %s%s: %d %s", method, base, path, a.Status, a.Body)
	case out == nil:
		return nil
	}
	return json.Unmarshal(a.Body, out)
}

func (r *Replica) http() string { return r.IP + ":" + replicaHTTP }

// url returns the base URL of the replica.
func (r *Replica) url() string {
	if r.secured.Load() {
		return "https://" + r.http()
	}
	return "http://" + r.http()
}

// TCP returns the address that nsqds connect to.
func (r *Replica) TCP() string { return r.IP + ":" + replicaTCP }

// Dial connects to the port for nsqds, through TLS if the replica has it, as a proxy beside an nsqd does.
func (r *Replica) Dial(ctx context.Context) (net.Conn, error) {
	conn, err := r.fleet.Lab.Dial(ctx, "tcp", r.TCP())
	if err != nil || !r.secured.Load() {
		return conn, err
	}
	secured := tls.Client(conn, &tls.Config{RootCAs: r.fleet.Security.roots, ServerName: r.IP})
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secured, nil
}

// Get sends a GET request, and returns the answer whatever its status.
func (r *Replica) Get(ctx context.Context, path string) (Answer, error) {
	return ask(ctx, r.fleet.client, http.MethodGet, r.url(), path)
}

// Ask sends a request, and returns the answer whatever its status. It blocks until ctx ends, for 20 s at most.
func (r *Replica) Ask(ctx context.Context, method, path string) (Answer, error) {
	return ask(ctx, r.fleet.patient, method, r.url(), path)
}

// Stream returns the body of an endless answer. The caller closes it, or ends ctx.
func (r *Replica) Stream(ctx context.Context, path string, header http.Header) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url()+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header = header
	resp, err := r.fleet.patient.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, fmt.Errorf("GET %s at %s: %s", path, r.Name(), resp.Status)
	}
	return resp.Body, nil
}

// Post sends a request that must be answered 200.
func (r *Replica) Post(ctx context.Context, path string) error {
	return r.fleet.succeed(ctx, http.MethodPost, r.url(), path, nil)
}

// Ready returns nil if the replica is ready.
func (r *Replica) Ready(ctx context.Context) error {
	if r.Process.HasExited() {
		return fmt.Errorf("%s has ended: %s", r.Name(), r.Process.Tail(3))
	}
	return r.fleet.succeed(ctx, http.MethodGet, r.url(), "/readyz", nil)
}

// Status is the part of /cluster/status that tests need.
type Status struct {
	ID           string
	Role         string
	Leader       string
	Term         uint64
	Ready        bool
	ClusterID    string `json:"cluster_id"`
	CommitIndex  uint64 `json:"commit_index"`
	AppliedIndex uint64 `json:"applied_index"`
	Divergences  int64
	Addresses    struct{ Cluster, Gossip string }
	Registry     struct {
		Index       uint64
		Fingerprint string
		LogLevel    uint64 `json:"log_level"` // format of log entries in force, also in older releases
	}
	Members []struct {
		Name, Role string
		ID         string
		LogLevel   uint64 `json:"log_level"` // that the member knows
	}
}

// Status asks for /cluster/status.
func (r *Replica) Status(ctx context.Context) (Status, error) {
	var s Status
	err := r.fleet.succeed(ctx, http.MethodGet, r.url(), "/cluster/status", &s)
	return s, err
}

// Create creates a topic.
func (r *Replica) Create(ctx context.Context, topic string) error {
	return r.Post(ctx, "/topic/create?topic="+url.QueryEscape(topic))
}

// ReadLinearizably returns nil if a linearizable read of an existing topic succeeds.
func (r *Replica) ReadLinearizably(ctx context.Context, topic string) error {
	path := "/lookup?consistency=linearizable&topic=" + url.QueryEscape(topic)
	return r.fleet.succeed(ctx, http.MethodGet, r.url(), path, nil)
}

// Producers returns the number of producers that the replica lists for a topic.
func (r *Replica) Producers(ctx context.Context, topic string) (int, error) {
	var rows listed
	err := r.fleet.succeed(ctx, http.MethodGet, r.url(), "/lookup?topic="+url.QueryEscape(topic), &rows)
	return len(rows.Producers), err
}

// Transfer makes another replica the leader.
func (r *Replica) Transfer(ctx context.Context, to *Replica) error {
	return r.Post(ctx, "/cluster/transfer?name="+url.QueryEscape(to.Name()))
}
