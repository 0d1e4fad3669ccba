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

	"github.com/raftlookupd/raftlookupd/e2e/netlab"
)

const (
	// formPatience is the time for forming a cluster on a busy machine.
	formPatience = 60 * time.Second
	// requestTimeout bounds each request to a replica, because a paused one accepts connections and does not answer.
	requestTimeout = time.Second
	nsqdTimeout    = 20 * time.Second
)

// Programs has the paths of the programs.
type Programs struct {
	Raftlookupd, Lookupctl, Nsqd, Nsqadmin, NsqToFile, Nsqlookupd string
}

// Fleet is a cluster with nsqds.
type Fleet struct {
	Lab      *netlab.Lab
	Replicas []*Replica
	Nsqds    []*Nsqd
	Security *Security // nil without Secure

	named    bool // see UseNames
	programs Programs
	client   *http.Client
	patient  *http.Client // for nsqds, which may ask several replicas before they answer
}

// Start makes a cluster of n replicas, named r1 and so on, and returns when all are ready and agree on a leader. args
// are flags of every replica.
func Start(ctx context.Context, lab *netlab.Lab, programs Programs, n int, args ...string) (*Fleet, error) {
	f, err := New(lab, programs, n, args...)
	if err != nil {
		return nil, err
	}
	return f, f.Form(ctx)
}

// New prepares a cluster of n replicas, named r1 and so on, and starts none.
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
		r.at = []string{"-broadcast-address", r.IP, "-join", strings.Join(addresses, ",")}
	}
	return f, nil
}

// Programs returns the programs that the fleet runs.
func (f *Fleet) Programs() Programs { return f.programs }

// Configure adds flags to the next start of every replica.
func (f *Fleet) Configure(args ...string) {
	for _, r := range f.Replicas {
		r.args = append(r.args, args...)
	}
}

// Form starts the replicas, and returns when all are ready and agree on a leader.
func (f *Fleet) Form(ctx context.Context) error {
	for _, r := range f.Replicas {
		if err := r.Start(); err != nil {
			return err
		}
	}
	_, err := Until(ctx, formPatience, func() error {
		_, err := f.Leader(ctx)
		return err
	})
	return err
}

// Close closes the HTTP connections. The programs end with the lab.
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
			return nil, fmt.Errorf("%s says that %q leads, another that %q does", r.Name(), s.Leader, leader)
		}
		leader = s.Leader
	}
	return f.replica(leader)
}

// AllVote returns nil if every replica is ready and votes.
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

// FormatInForce returns nil if the newest format of log entries that any replica knows is in force at each of them. A
// cluster of one version gets there soon after it has formed.
func (f *Fleet) FormatInForce(ctx context.Context) error {
	for _, r := range f.Replicas {
		s, err := r.Status(ctx)
		if err != nil {
			return err
		}
		for _, m := range s.Members {
			if m.LogLevel > s.Registry.LogLevel {
				return fmt.Errorf("%s: format %d is in force, a member knows %d",
					r.Name(), s.Registry.LogLevel, m.LogLevel)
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

// Lead makes a replica the leader, and returns when all replicas report that.
func (f *Fleet) Lead(ctx context.Context, r *Replica) error {
	_, err := Until(ctx, formPatience, func() error {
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

// Nodes returns the nodes of replicas.
func Nodes(replicas ...*Replica) []*netlab.Node {
	var nodes []*netlab.Node
	for _, r := range replicas {
		nodes = append(nodes, r.Node)
	}
	return nodes
}

// Isolate returns the links between a replica and all others, without those to nsqds.
func (f *Fleet) Isolate(r *Replica) netlab.Links {
	return netlab.Around(r.Node, Nodes(f.Replicas...)...)
}
