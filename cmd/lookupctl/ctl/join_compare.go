package ctl

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// joinSide is the registry on one side of a join.
type joinSide struct {
	topics  map[string][]string
	nodes   []client.Node
	drained []string
}

func (s joinSide) contents() contents {
	c := contents{}
	c.add(s.topics, s.nodes)
	return c
}

func readJoinSide(ctx context.Context, c *client.Client) (s joinSide, err error) {
	s.topics, err = c.ChannelsOf(ctx, client.Linearizable, "from "+c.Serving(), anyTopic)
	if err != nil {
		return s, err
	}
	if s.nodes, err = c.Nodes(ctx, client.Linearizable); err != nil {
		return s, err
	}
	var nsqds api.Nsqds
	if err = c.Get(ctx, client.NsqdsPath, nil, &nsqds); err != nil {
		return s, err
	}
	for _, d := range nsqds.Drained {
		s.drained = append(s.drained, d.Producer)
	}
	return s, requireWhole(c)
}

// checkNothingIsLost compares the registry of the replica at --addr with that of the cluster at a gossip
// address. If the cluster lacks nothing, it returns the digest that lets the replica discard its own, and
// the channels that the replica's nsqds have missed.
func (p *program) checkNothingIsLost(ctx context.Context, own *api.Status, address string, to api.Destination,
) (digest string, missed missedChannels, err error) {
	name := own.Name
	unread := func(which string, err error) error {
		return fmt.Errorf("nothing was changed: %s has its own registry, which it discards only if the cluster "+
			"has all of it, and %s cannot be read: %w", name, which, err)
	}
	ours, err := readJoinSide(ctx, p.client)
	if err != nil {
		return "", missed, unread("that registry", err)
	}
	there, err := p.reachDestination(ctx, address, to)
	if err != nil {
		return "", missed, unread("the cluster's", err)
	}
	theirs, err := readJoinSide(ctx, there)
	if err != nil {
		return "", missed, unread("the cluster's", err)
	}
	strangers, err := unknownNsqds(ctx, there, ours, theirs)
	if err != nil {
		return "", missed, unread("the cluster's", err)
	}
	if lost, cure := p.firstLoss(ours, theirs, strangers); lost != "" {
		return "", missed, fmt.Errorf("JOIN_REFUSED, and nothing was changed: "+
			"%[1]s has what the cluster at %[2]s lacks: %[3]s; %[4]s; "+
			"to move %[1]s into the other cluster, run this and repeat join: %[5]s",
			name, address, lost, diag.ReverseJoinAdvice(name, own.Addresses.Gossip),
			p.pastable("lookupctl --addr "+diag.Quote(there.Serving())+" "+cure))
	}
	if missed, err = p.findMissedChannels(ctx, ours, theirs, there); err != nil {
		return "", missed, fmt.Errorf("nothing was changed: find the channels that the nsqds of %s lack: %w; "+
			"to join without creating them, pass --skip-nsqds", name, err)
	}
	return api.RegistryDigest(ours.topics, ours.drained), missed, nil
}

// firstLoss describes the first kind of entry that only our side has, and returns the arguments of the command
// that gives it to the other. nsqds come first, because tombstones and drains need them.
func (p *program) firstLoss(ours, theirs joinSide, strangers []string) (lost, cure string) {
	if len(strangers) > 0 {
		return "the nsqd " + output.Abbreviate(strangers, maxSuggestions), "enroll --keep " + quoteAll(strangers)
	}
	var names []string
	from, to := ours.contents(), theirs.contents()
	for _, kind := range []string{"topic", "channel", "producer"} {
		_, missing := compareKind(kind, from, to)
		for _, e := range missing {
			if e.node != "" {
				names = append(names, "a tombstone on "+e.String())
			} else {
				names = append(names, e.String())
			}
		}
	}
	if len(names) > 0 {
		return output.Abbreviate(names, maxSuggestions), "import --from " + diag.Quote(p.client.Serving())
	}
	for _, nsqd := range ours.drained {
		if !slices.Contains(theirs.drained, nsqd) {
			return "the drain of " + nsqd, "drain " + diag.Quote(nsqd)
		}
	}
	return "", ""
}

func quoteAll(words []string) string {
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, diag.Quote(word))
	}
	return strings.Join(quoted, " ")
}

// unknownNsqds returns the HTTP addresses of our nsqds that the other cluster neither lists nor remembers. They
// tell a reinstalled replica from one of another system, such as staging, whose topics have the same names.
func unknownNsqds(ctx context.Context, there *client.Client, ours, theirs joinSide) (unknown []string, err error) {
	departed, err := there.Departed(ctx)
	known := make(map[string]bool)
	for _, nsqd := range departed {
		known[nsqd.String()] = true
	}
	for _, n := range theirs.nodes {
		known[n.DisplayName()] = true
	}
	for _, n := range ours.nodes {
		if !known[n.DisplayName()] {
			unknown = append(unknown, n.Node)
		}
	}
	return unknown, err
}

// reachDestination returns a client for the cluster that has a replica at a gossip address. It tries the host
// that the user has named, and then the one that the replica advertises, which a certificate is likelier to cover.
func (p *program) reachDestination(ctx context.Context, address string, to api.Destination) (*client.Client, error) {
	own, err := url.Parse(p.client.Serving())
	if err != nil {
		return nil, err
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]")
	}
	_, port, _ := net.SplitHostPort(to.HTTP)
	var first error
	for _, hostPort := range slices.Compact([]string{net.JoinHostPort(host, port), to.HTTP}) {
		c := p.client.WithAddrs(p.flags.timeout, own.Scheme+"://"+hostPort)
		s, err := c.Status(ctx)
		if err == nil && slices.ContainsFunc(s.Members, func(m api.Member) bool {
			return m.ID == to.ID && m.Role != api.RoleNone
		}) {
			return c, nil
		}
		if first != nil {
			continue
		}
		if first = errors.New(c.Serving() + " is a replica of another cluster"); err != nil {
			first = errors.New(c.Serving() + ": " + client.Brief(c.Serving(), err))
		}
	}
	return nil, fmt.Errorf("%w; repeat join where you can read both, or %s", first, diag.MergeAdvice)
}
