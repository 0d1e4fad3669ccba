// Package enroll tells an nsqd, while it runs, to register at all replicas of a cluster. It keeps
// the nsqd's old addresses until the nsqd is connected to every replica, so that lookups never miss
// the nsqd.
package enroll

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// Replica is where an nsqd registers.
type Replica struct {
	Name  string
	TCP   string // host:port
	Alive bool
}

// Replicas returns the members that take nsqds, and the names of those whose address is not known now.
func Replicas(members []api.Member) (replicas []Replica, unknown []string) {
	for _, m := range members {
		switch {
		case m.Role == api.RoleNone || m.Leaving:
		case m.Addresses.TCP == "":
			unknown = append(unknown, m.Name)
		default:
			replicas = append(replicas, Replica{m.Name, m.Addresses.TCP, m.Alive})
		}
	}
	return replicas, unknown
}

// Cluster is what an nsqd is told of. All fields are required, except Keep.
type Cluster struct {
	Replicas []Replica
	Nsqds    nsqdapi.Client
	// Connected returns to which replicas each nsqd is connected.
	Connected func(context.Context) ([]api.Nsqd, error)
	Keep      bool          // the nsqd also keeps its other addresses
	Patience  time.Duration // for the nsqd to connect
	PollEvery time.Duration
}

// Nsqd is an nsqd with the lookupds at which it registers, host:port.
type Nsqd struct {
	Node   string   `json:"node"`   // its HTTP address
	Before []string `json:"before"` // in the order in which the nsqd has them
	After  []string `json:"after"`
}

// Enroll changes the addresses of the nsqd with that HTTP address. If the nsqd does not connect to every live replica
// in time, it keeps its old addresses too, and Enroll returns an error.
func (c Cluster) Enroll(ctx context.Context, node string) (Nsqd, error) {
	n := Nsqd{Node: node, Before: []string{}, After: []string{}}
	if err := c.checkDistinct(); err != nil {
		return n, err
	}
	info, err := c.Nsqds.Info(ctx, node)
	if err != nil {
		return n, err
	}
	if n.Before, err = c.Nsqds.Lookupds(ctx, node); err != nil {
		return n, err
	}
	n.After = n.Before
	all, last := c.lists(n.Before)
	for _, next := range [][]string{all, last} {
		if !slices.Equal(next, n.After) {
			if err := c.Nsqds.SetLookupds(ctx, node, next); err != nil {
				return n, err
			}
			n.After = next
		}
		if err := c.wait(ctx, node, info); err != nil {
			return n, err
		}
	}
	return n, nil
}

// checkDistinct returns an error if live replicas share an address, because an nsqd opens only one
// connection per address.
func (c Cluster) checkDistinct() error {
	names := make(map[string]string)
	for _, r := range c.Replicas {
		if !r.Alive {
			continue
		}
		if other, taken := names[r.TCP]; taken {
			return fmt.Errorf(
				"%s and %s both announce %s, as behind a load balancer, so an nsqd cannot list each replica: "+
					"start it with -lookupd-tcp-address=%[3]s", other, r.Name, r.TCP)
		}
		names[r.TCP] = r.Name
	}
	return nil
}

// lists returns the addresses for the time until the nsqd is connected, and those for afterwards.
func (c Cluster) lists(before []string) (all, last []string) {
	all = slices.Clone(before)
	for _, r := range c.Replicas {
		last = append(last, r.TCP)
		if !slices.Contains(all, r.TCP) {
			all = append(all, r.TCP)
		}
	}
	if c.Keep || len(all) == len(last) {
		last = all
	}
	return all, last
}

// wait returns nil when the nsqd is connected to every live replica.
func (c Cluster) wait(ctx context.Context, node string, info nsqdapi.Info) error {
	limit := time.Now().Add(c.Patience)
	for {
		nsqds, err := c.Connected(ctx)
		lacking := c.lacking(nsqds, node, info)
		switch {
		case err == nil && len(lacking) == 0:
			return nil
		case time.Now().After(limit) && err != nil:
			return fmt.Errorf("it is not known to which replicas nsqd %s is connected: %w", node, err)
		case time.Now().After(limit):
			return fmt.Errorf(
				"nsqd %s does not connect to %s within %s, and keeps its old addresses too: can its machine reach that address?",
				node, strings.Join(lacking, ", "), c.Patience)
		case !await.Sleep(ctx, c.PollEvery):
			return ctx.Err()
		}
	}
}

// lacking returns the live replicas to which the nsqd is not connected.
func (c Cluster) lacking(nsqds []api.Nsqd, node string, info nsqdapi.Info) (lacking []string) {
	connected := map[string]bool{}
	for _, n := range nsqds {
		// The ports that it announces may differ from its own, as in a container.
		if node != net.JoinHostPort(n.BroadcastAddress, strconv.Itoa(n.HTTPPort)) && (info != nsqdapi.Info{
			BroadcastAddress: n.BroadcastAddress,
			TCPPort:          n.TCPPort,
		}) {
			continue
		}
		for _, s := range n.Sessions {
			connected[s.Replica] = connected[s.Replica] || !s.Orphan
		}
	}
	for _, r := range c.Replicas {
		if r.Alive && !connected[r.Name] {
			lacking = append(lacking, r.Name+" at "+r.TCP)
		}
	}
	return lacking
}
