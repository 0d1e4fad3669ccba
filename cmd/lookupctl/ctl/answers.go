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

// The methods in this file sort every list that they return, because nsqlookupd's responses are
// unordered.

const (
	statusPath = "/cluster/status"
	debugPath  = "/debug"
	// linearizable is the consistency level of a read that sees every committed change.
	linearizable = "linearizable"
)

// adminAnswer is the response of the routes that change the cluster's membership or leader.
type adminAnswer struct {
	Message string `json:"message"`
	ID      string `json:"id"`
	Leader  string `json:"leader"`

	Removed []api.RemovedReplica `json:"removed"`
}

// status returns the status of the first replica that responds, with the members sorted by name and
// ID.
func (c *client) status(ctx context.Context) (*api.Status, error) {
	s := &api.Status{}
	if err := c.get(ctx, statusPath, nil, s); err != nil {
		return nil, err
	}
	// An empty list must be encoded as [], not as null.
	s.Members = append([]api.Member{}, s.Members...)
	slices.SortFunc(s.Members, func(a, b api.Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	// Release 0.2.0 does not report findings, so derive them here.
	if s.Summary.Title == "" {
		if s.Leader == "" {
			// The real duration is unknown, so assume that this is more than an election.
			s.LeaderlessMS = time.Minute.Milliseconds()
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
			Tombstones []bool   `json:"tombstones"` // parallel to Topics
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

// node returns the value that identifies the producer in the node parameter of the HTTP API.
func (p Producer) node() string { return p.BroadcastAddress + ":" + strconv.Itoa(p.HTTPPort) }

// httpAddress returns the address of the producer's HTTP API. Unlike node, it puts an IPv6 address
// in brackets.
func (p Producer) httpAddress() string {
	return net.JoinHostPort(strings.Trim(p.BroadcastAddress, "[]"), strconv.Itoa(p.HTTPPort))
}

func (p Producer) compare(q Producer) int {
	return cmp.Or(strings.Compare(p.Node, q.Node), cmp.Compare(p.TCPPort, q.TCPPort),
		strings.Compare(p.RemoteAddress, q.RemoteAddress))
}
