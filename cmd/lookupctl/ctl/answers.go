package ctl

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// This file reads the answers of replicas. It sorts their lists, because nsqlookupd does not.

const (
	statusPath = "/cluster/status"
	debugPath  = "/debug"
	// linearizable is the consistency of a read that includes every committed change.
	linearizable = "linearizable"
)

// adminAnswer is the answer of the routes that change the cluster.
type adminAnswer struct {
	Message string `json:"message"`
	ID      string `json:"id"`
	Leader  string `json:"leader"`

	Removed []api.RemovedReplica `json:"removed"`
}

// status returns the status of the first replica that answers, with its members by name and id.
func (c *client) status(ctx context.Context) (*api.Status, error) {
	s := &api.Status{}
	if err := c.get(ctx, statusPath, nil, s); err != nil {
		return nil, err
	}
	s.Members = append([]api.Member{}, s.Members...) // which is printed as [] if there are none
	slices.SortFunc(s.Members, func(a, b api.Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	if s.Summary.Title == "" { // release 0.2.0 judges nothing
		if s.Leader == "" {
			s.LeaderlessMS = time.Minute.Milliseconds() // not known
		}
		f := findings.Facts{Status: *s, Now: c.clock()}
		s.Voting, s.Findings = findings.VotingOf(f), findings.Of(f)
		s.Summary = findings.Summarize(s)
	}
	return s, nil
}

func (c *client) topics(ctx context.Context, consistency string) ([]string, error) {
	var t Topics
	err := c.get(ctx, "/topics", params("consistency", consistency), &t)
	slices.Sort(t.Topics)
	return t.Topics, err
}

func (c *client) channels(ctx context.Context, topic, consistency string) ([]string, error) {
	var t Channels
	err := c.get(ctx, "/channels", params("topic", topic, "consistency", consistency), &t)
	slices.Sort(t.Channels)
	return t.Channels, err
}

func (c *client) lookup(ctx context.Context, topic string) (Lookup, error) {
	var l Lookup
	err := c.get(ctx, "/lookup", params("topic", topic), &l)
	l.Topic = topic
	slices.Sort(l.Channels)
	for i, p := range l.Producers {
		l.Producers[i].Node = p.node()
	}
	slices.SortStableFunc(l.Producers, Producer.compare)
	return l, err
}

func (c *client) nodes(ctx context.Context, consistency string) ([]Node, error) {
	var answer struct {
		Producers []struct {
			Producer
			Topics     []string `json:"topics"`
			Tombstones []bool   `json:"tombstones"` // of each topic, whether the producer is tombstoned for it
		} `json:"producers"`
	}
	err := c.get(ctx, "/nodes", params("consistency", consistency), &answer)
	nodes := []Node{}
	for _, p := range answer.Producers {
		n := Node{p.Producer, []NodeTopic{}}
		n.Node = n.node()
		for i, name := range p.Topics {
			n.Topics = append(n.Topics, NodeTopic{name, i < len(p.Tombstones) && p.Tombstones[i]})
		}
		slices.SortFunc(n.Topics, func(a, b NodeTopic) int { return strings.Compare(a.Name, b.Name) })
		nodes = append(nodes, n)
	}
	slices.SortStableFunc(nodes, func(a, b Node) int { return a.compare(b.Producer) })
	return nodes, err
}

// node returns the name of a producer in a tombstone.
func (p Producer) node() string { return p.BroadcastAddress + ":" + strconv.Itoa(p.HTTPPort) }

// httpAddress returns the address for requests to a producer. It differs from node for an IPv6 address.
func (p Producer) httpAddress() string {
	return net.JoinHostPort(strings.Trim(p.BroadcastAddress, "[]"), strconv.Itoa(p.HTTPPort))
}

func (p Producer) compare(q Producer) int {
	return cmp.Or(strings.Compare(p.Node, q.Node), cmp.Compare(p.TCPPort, q.TCPPort),
		strings.Compare(p.RemoteAddress, q.RemoteAddress))
}
