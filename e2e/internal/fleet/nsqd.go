package fleet

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// These are nsqd's default ports.
const (
	nsqdTCP  = 4150
	nsqdHTTP = "4151"
)

// Nsqd is a real nsqd. It starts with two topics: Common, and a topic that no other nsqd has. An
// Nsqd created by PrepareNsqd starts without topics.
type Nsqd struct {
	*netlab.Node
	Process *netlab.Process

	fleet *Fleet
	args  []string
}

// Common is the topic that every nsqd of a fleet has.
const Common = "events"

// Key returns the nsqd's producer key, broadcast_address:tcp_port.
func (n *Nsqd) Key() string { return fmt.Sprintf("%s:%d", n.PeerIP(), nsqdTCP) }

// Own returns the topic that only this nsqd has.
func (n *Nsqd) Own() string { return "of-" + n.Node.Name }

// Create creates a topic on the nsqd, and the nsqd registers the topic with its replicas. The call
// blocks while the nsqd queries the replicas for the topic's channels.
func (n *Nsqd) Create(ctx context.Context, topic string) error {
	return n.Post(ctx, "/topic/create?topic="+url.QueryEscape(topic))
}

// AddNsqd starts an nsqd that connects to the given replicas. It creates the nsqd's topics and adds
// the nsqd to the fleet, but does not wait until the replicas list the nsqd.
func (f *Fleet) AddNsqd(ctx context.Context, replicas ...*Replica) (*Nsqd, error) {
	var addresses []string
	for _, r := range replicas {
		addresses = append(addresses, r.TCP())
	}
	n, err := f.NewNsqd(ctx, fmt.Sprint("n", len(f.Nsqds)+1), addresses...)
	if n != nil {
		f.Nsqds = append(f.Nsqds, n)
	}
	return n, err
}

// NewNsqd is like AddNsqd, but takes TCP addresses and does not add the nsqd to the fleet.
func (f *Fleet) NewNsqd(ctx context.Context, name string, addresses ...string) (*Nsqd, error) {
	n, err := f.PrepareNsqd(name, addresses...)
	if err != nil {
		return nil, err
	}
	if err := n.Start(); err != nil {
		return nil, err
	}
	_, err = Until(ctx, formTimeout, func() error {
		// nsqd cannot query its lookupds for a new topic's channels until it has received their
		// IDENTIFY responses (nsqio/nsq, nsqd/nsqd.go, GetTopic).
		if strings.Count(n.Process.Tail(100), "peer info") < len(addresses) {
			return fmt.Errorf("%s has not reached all its replicas", name)
		}
		return f.succeed(ctx, http.MethodGet, "http://"+n.IP+":"+nsqdHTTP, "/ping", nil)
	})
	for _, topic := range []string{Common, n.Own()} {
		if err == nil {
			err = n.Create(ctx, topic)
		}
	}
	return n, err
}

// PrepareNsqd returns an nsqd with the given lookupd addresses, without starting it or adding it to
// the fleet.
func (f *Fleet) PrepareNsqd(name string, addresses ...string) (*Nsqd, error) {
	node, err := f.Lab.Add(name)
	if err != nil {
		return nil, err
	}
	n := &Nsqd{Node: node, fleet: f, args: []string{"-data-path", node.Dir}}
	for _, address := range addresses {
		n.args = append(n.args, "-lookupd-tcp-address", address)
	}
	return n, nil
}

// Post sends a request to the nsqd's HTTP API, and returns an error unless the status is 200.
func (n *Nsqd) Post(ctx context.Context, path string) error {
	a, err := ask(ctx, n.fleet.patient, http.MethodPost, "http://"+n.IP+":"+nsqdHTTP, path)
	if err == nil && a.Status != http.StatusOK {
		err = fmt.Errorf("POST %s at %s: %d %s", path, n.Node.Name, a.Status, a.Body)
	}
	return err
}

// Start starts the nsqd at its current address, without waiting for it.
func (n *Nsqd) Start() (err error) {
	program, args := n.fleet.withCATrust(n.fleet.programs.Nsqd, append(n.args, "-broadcast-address", n.PeerIP()))
	n.Process, err = n.Node.Start("nsqd", program, args...)
	return err
}
