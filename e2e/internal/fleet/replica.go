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

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// These are raftlookupd's default ports.
const (
	replicaTCP  = "4160"
	replicaHTTP = "4161"
	clusterPort = "4162"
	// GossipPort is used for both TCP and UDP.
	GossipPort = 4163
)

// Replica is one raftlookupd. A Replica returned by Fleet.Stock is an nsqlookupd instead.
type Replica struct {
	*netlab.Node
	// Process is the process from the most recent start.
	Process *netlab.Process
	// Program is the binary for the next start. If it is empty, the fleet's raftlookupd is used.
	Program string

	fleet *Fleet
	args  []string
	// addressFlags holds the flags that contain addresses.
	addressFlags []string

	// secured is set if the running process requires TLS.
	secured atomic.Bool
}

// Name returns the replica's name, which is also its node's name.
func (r *Replica) Name() string { return r.Node.Name }

// Start starts the replica without waiting for it.
func (r *Replica) Start() error { return r.StartAs(cmp.Or(r.Program, r.fleet.programs.Raftlookupd)) }

// StartAs starts the given binary on the replica's data path, with additional flags. The security
// flags are passed only if the binary is the fleet's own raftlookupd.
func (r *Replica) StartAs(program string, more ...string) (err error) {
	args, s := slices.Concat(r.addressFlags, r.args, more), r.fleet.Security
	r.secured.Store(s != nil && program == r.fleet.programs.Raftlookupd)
	if r.secured.Load() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if err := s.writeFiles(r); err != nil {
			return err
		}
		args = append(args, secureFlags...)
	}
	r.Process, err = r.Node.Start("raftlookupd", program, args...)
	return err
}

// Readdress rewrites the replica's -broadcast-address and -join flags with the current addresses.
// The change takes effect at the next start. Readdress does nothing if the fleet uses DNS names.
func (r *Replica) Readdress() {
	if r.fleet.named {
		return
	}
	var all []string
	for _, other := range r.fleet.Replicas {
		all = append(all, other.PeerIP())
	}
	r.addressFlags = []string{"-broadcast-address", r.PeerIP(), "-join", strings.Join(all, ",")}
}

// DataPath returns the data path of the replica.
func (r *Replica) DataPath() string { return filepath.Join(r.Dir, "data") }

// Response is an HTTP response whose body has been read.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// ask sends a request for path to the server at the given base URL.
func ask(ctx context.Context, client *http.Client, method, base, path string) (Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, base+path, nil)
	if err != nil {
		return Response{}, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return Response{Status: resp.StatusCode, Header: resp.Header, Body: body}, err
}

// succeed sends a request and returns an error unless the status is 200. If out is not nil, succeed
// decodes the body into it.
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

// Dial connects to the replica's TCP port. It uses TLS if the replica requires it, as an nsqd's
// sidecar proxy would.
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

// Get sends a GET with a one-second timeout, and returns the response whatever its status.
func (r *Replica) Get(ctx context.Context, path string) (Response, error) {
	return ask(ctx, r.fleet.client, http.MethodGet, r.url(), path)
}

// Ask is like Get, but takes any method and waits for up to 20 s.
func (r *Replica) Ask(ctx context.Context, method, path string) (Response, error) {
	return ask(ctx, r.fleet.patient, method, r.url(), path)
}

// Stream returns the body of a streaming response. The caller must close it or cancel ctx.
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

// Post sends a POST and returns an error unless the status is 200.
func (r *Replica) Post(ctx context.Context, path string) error {
	return r.fleet.succeed(ctx, http.MethodPost, r.url(), path, nil)
}

// Ready checks that the replica is running and that /readyz returns 200.
func (r *Replica) Ready(ctx context.Context) error {
	if r.Process.HasExited() {
		return fmt.Errorf("%s has exited: %s", r.Name(), r.Process.Tail(3))
	}
	return r.fleet.succeed(ctx, http.MethodGet, r.url(), "/readyz", nil)
}

// Status is the subset of /cluster/status that tests read.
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
		// EntryFormat is the active log format.
		EntryFormat uint64 `json:"entry_format"`
	}
	Members []struct {
		Name, Role string
		ID         string
		// EntryFormat is the newest log format that the member supports.
		EntryFormat uint64 `json:"entry_format"`
	}
}

// Status requests /cluster/status.
func (r *Replica) Status(ctx context.Context) (Status, error) {
	var s Status
	err := r.fleet.succeed(ctx, http.MethodGet, r.url(), "/cluster/status", &s)
	return s, err
}

// Create creates a topic.
func (r *Replica) Create(ctx context.Context, topic string) error {
	return r.Post(ctx, "/topic/create?topic="+url.QueryEscape(topic))
}

// ReadLinearizably checks that a linearizable lookup of an existing topic succeeds.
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

// Transfer asks the cluster to transfer leadership to another replica.
func (r *Replica) Transfer(ctx context.Context, to *Replica) error {
	return r.Post(ctx, "/cluster/transfer?name="+url.QueryEscape(to.Name()))
}
