package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

const (
	// formTimeout is enough to form a cluster on a busy machine.
	formTimeout = 60 * time.Second
	// requestTimeout bounds each request to a replica, because a paused one accepts connections but
	// never responds.
	requestTimeout = time.Second
	nsqdTimeout    = 20 * time.Second
)

// Programs holds the paths of the built programs.
type Programs struct {
	Raftlookupd, Lookupctl, Nsqd, Nsqadmin, NsqToFile, Nsqlookupd string
}

// Fleet is a cluster and its nsqds in one lab.
type Fleet struct {
	Lab      *netlab.Lab
	Replicas []*Replica
	Nsqds    []*Nsqd
	// Security is nil unless Secure was called.
	Security *Security

	named    bool
	programs Programs
	client   *http.Client
	// patient is the HTTP client for nsqds. It has a longer timeout, because an nsqd may query
	// several replicas before it responds.
	patient *http.Client
}

// Start is New followed by Form.
func Start(ctx context.Context, lab *netlab.Lab, programs Programs, n int, args ...string) (*Fleet, error) {
	f, err := New(lab, programs, n, args...)
	if err != nil {
		return nil, err
	}
	return f, f.Form(ctx)
}

// AllowSlowResponses lengthens the timeout of all requests to replicas. Call it before the first request.
func (f *Fleet) AllowSlowResponses() { f.client.Timeout = f.patient.Timeout }

// New prepares n replicas named r1, r2 and so on, without starting them. args are passed to every
// replica.
func New(lab *netlab.Lab, programs Programs, n int, args ...string) (*Fleet, error) {
	f := &Fleet{Lab: lab, programs: programs, client: lab.Client(requestTimeout), patient: lab.Client(nsqdTimeout)}
	var addresses []string
	for i := range n {
		node, err := lab.Add(fmt.Sprint("r", i+1))
		if err != nil {
			return nil, err
		}
		f.Replicas = append(f.Replicas, &Replica{Node: node, fleet: f})
		addresses = append(addresses, node.IP)
	}
	for _, r := range f.Replicas {
		r.args = append([]string{"-name", r.Name(), "-data-path", "data", "-bootstrap-expect", strconv.Itoa(n)},
			args...)
		r.addressFlags = []string{"-broadcast-address", r.IP, "-join", strings.Join(addresses, ",")}
	}
	return f, nil
}

// Programs returns the programs that the fleet runs.
func (f *Fleet) Programs() Programs { return f.programs }

// Configure adds flags to every replica, effective from its next start.
func (f *Fleet) Configure(args ...string) {
	for _, r := range f.Replicas {
		r.args = append(r.args, args...)
	}
}

// Form starts the replicas and waits until all are ready and agree on a leader.
func (f *Fleet) Form(ctx context.Context) error {
	for _, r := range f.Replicas {
		if err := r.Start(); err != nil {
			return err
		}
	}
	_, err := f.WaitForLeader(ctx)
	return err
}

// Close closes the fleet's idle HTTP connections. Closing the lab stops the programs.
func (f *Fleet) Close() {
	f.client.CloseIdleConnections()
	f.patient.CloseIdleConnections()
}

// Leader returns the leader if all replicas are ready and agree on it.
func (f *Fleet) Leader(ctx context.Context) (*Replica, error) {
	var leader string
	for i, r := range f.Replicas {
		if err := r.Ready(ctx); err != nil {
			return nil, err
		}
		s, err := r.Status(ctx)
		if err != nil {
			return nil, err
		}
		if i > 0 && s.Leader != leader || s.Leader == "" {
			return nil, fmt.Errorf("%s reports leader %q, another replica %q", r.Name(), s.Leader, leader)
		}
		leader = s.Leader
	}
	return f.replica(leader)
}

// WaitForLeader waits until Leader succeeds. On a busy machine, even a healthy cluster can be holding
// an election.
func (f *Fleet) WaitForLeader(ctx context.Context) (leader *Replica, err error) {
	_, err = Until(ctx, formTimeout, func() (err error) {
		leader, err = f.Leader(ctx)
		return err
	})
	return leader, err
}

// AllVote checks that every replica is ready and is a voter or the leader.
func (f *Fleet) AllVote(ctx context.Context) error {
	for _, r := range f.Replicas {
		if err := r.Ready(ctx); err != nil {
			return err
		}
		s, err := r.Status(ctx)
		if err != nil {
			return err
		}
		if s.Role != "leader" && s.Role != "voter" {
			return fmt.Errorf("%s is %s", r.Name(), s.Role)
		}
	}
	return nil
}

// FormatActive checks that every replica has activated the newest log format that any member
// supports. A cluster that runs a single version gets there shortly after it forms.
func (f *Fleet) FormatActive(ctx context.Context) error {
	for _, r := range f.Replicas {
		s, err := r.Status(ctx)
		if err != nil {
			return err
		}
		for _, m := range s.Members {
			if m.EntryFormat > s.Registry.EntryFormat {
				return fmt.Errorf("%s: log format %d is active, but a member supports %d",
					r.Name(), s.Registry.EntryFormat, m.EntryFormat)
			}
		}
	}
	return nil
}

func (f *Fleet) replica(name string) (*Replica, error) {
	for _, r := range f.Replicas {
		if r.Name() == name {
			return r, nil
		}
	}
	return nil, fmt.Errorf("there is no replica %q", name)
}

// Lead transfers leadership to r and waits until all replicas report r as the leader.
func (f *Fleet) Lead(ctx context.Context, r *Replica) error {
	_, err := Until(ctx, formTimeout, func() error {
		leader, err := f.Leader(ctx)
		if err == nil && leader != r {
			err = errors.Join(leader.Transfer(ctx, r), fmt.Errorf("%s leads, not %s", leader.Name(), r.Name()))
		}
		return err
	})
	return err
}

// Others returns all replicas except the given ones.
func (f *Fleet) Others(but ...*Replica) []*Replica {
	var others []*Replica
	for _, r := range f.Replicas {
		if !slices.Contains(but, r) {
			others = append(others, r)
		}
	}
	return others
}

// Nodes returns the node of each replica.
func Nodes(replicas ...*Replica) []*netlab.Node {
	var nodes []*netlab.Node
	for _, r := range replicas {
		nodes = append(nodes, r.Node)
	}
	return nodes
}

// Isolate returns the links between r and the other replicas. The links between r and the nsqds are
// not included.
func (f *Fleet) Isolate(r *Replica) netlab.Links {
	return netlab.Around(r.Node, Nodes(f.Replicas...)...)
}
