package nsqds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// Nsqd is a registered nsqd, as the lookupd lists it to this machine. It travels from the response
// that listed it to the request that changes it, because none of its addresses identifies it alone:
// DisplayName says which nsqd is meant, Node names it in NSQ's API, and HTTPAddress is where to connect.
type Nsqd struct {
	client.Producer
	topics []client.NodeTopic
	// announced is the nsqd before a networks file translated it. Only a Directory sets it.
	announced client.Producer
	// hasTwin is set if another nsqd has the same node, and their hostnames do not tell them apart.
	hasTwin bool
	// isUnidentified is set if no listing has the nsqd's hostname.
	isUnidentified bool
}

// typedAddress returns an nsqd of which only the address that the user has typed is known.
func typedAddress(address string) Nsqd { return Nsqd{Producer: client.Producer{Node: address}} }

func (n Nsqd) isTyped() bool { return n.BroadcastAddress == "" }

// DisplayName returns the name by which lookupctl shows the nsqd to people.
func (n Nsqd) DisplayName() string {
	if n.isTyped() {
		return n.Node
	}
	return n.Producer.DisplayName()
}

// HTTPAddress returns the address of the nsqd's HTTP API.
func (n Nsqd) HTTPAddress() string {
	if n.isTyped() {
		return n.Node
	}
	return n.Producer.HTTPAddress()
}

// key tells the nsqds of one listing apart.
type key struct {
	host              string
	tcpPort, httpPort int
}

func keyOf(p client.Producer) key { return key{p.BroadcastAddress, p.TCPPort, p.HTTPPort} }

func compare(a, b Nsqd) int {
	return cmp.Or(strings.Compare(a.Node, b.Node), cmp.Compare(a.TCPPort, b.TCPPort))
}

// List returns the nsqds that /nodes lists, sorted by node.
func (f *Fleet) List(ctx context.Context, consistency string) ([]Nsqd, error) {
	nodes, err := f.Lookupd.Nodes(ctx, consistency)
	return fromNodes(nodes), err
}

// fromNodes converts nodes, which must be sorted. nsqlookupd lists an nsqd once for each connection.
func fromNodes(nodes []client.Node) (all []Nsqd) {
	for _, node := range nodes {
		n := Nsqd{Producer: node.Producer, topics: node.Topics}
		if last := len(all) - 1; last >= 0 && keyOf(all[last].Producer) == keyOf(n.Producer) {
			all[last].topics = slices.Concat(all[last].topics, n.topics)
			continue
		}
		for i := len(all) - 1; i >= 0 && all[i].Node == n.Node; i-- {
			if !areDifferentHosts(all[i].Hostname, n.Hostname) {
				all[i].hasTwin, n.hasTwin = true, true
			}
		}
		all = append(all, n)
	}
	return all
}

// unlisted returns an nsqd that a response other than /nodes has named.
func unlisted(p client.Producer) Nsqd {
	p.Node = p.NodeName()
	return Nsqd{Producer: p, announced: p}
}

func areDifferentHosts(a, b string) bool { return a != "" && b != "" && a != b }

// WithTopic returns the nsqds that have the topic, whether or not they are tombstoned for it.
func WithTopic(all []Nsqd, topic string) []Nsqd {
	return slices.DeleteFunc(slices.Clone(all), func(n Nsqd) bool {
		return !slices.ContainsFunc(n.topics, func(t client.NodeTopic) bool { return t.Name == topic })
	})
}

// errOtherNsqd reports that the nsqd at an HTTP address may not be the registered one.
var errOtherNsqd = errors.New("another nsqd")

// checkIdentity asks who is at the HTTP address of n. The address may have passed to another machine, or
// several nsqds may announce it. An nsqd that does not tell its hostname is taken for the registered one.
func (f *Fleet) checkIdentity(ctx context.Context, n Nsqd) error {
	if n.isUnidentified {
		return fmt.Errorf("%s may lead to %w, because %s is no longer listed", n.HTTPAddress(), errOtherNsqd,
			n.DisplayName())
	}
	if n.Hostname == "" && !n.hasTwin {
		return nil
	}
	info, err := f.API.Info(ctx, n.HTTPAddress())
	if err == nil && (n.hasTwin || areDifferentHosts(info.Hostname, n.Hostname)) {
		// Registrations hold the announced port. If the nsqd does not tell it, the listening port must do.
		announced, _ := f.API.BroadcastTCPPort(ctx, n.HTTPAddress())
		info.TCPPort = cmp.Or(announced, info.TCPPort)
	}
	switch {
	case err != nil && !isRejection(err):
		return err
	case n.hasTwin && info.TCPPort != n.TCPPort:
		return fmt.Errorf("%s may lead to %w than %s, because several announce that HTTP address",
			n.HTTPAddress(), errOtherNsqd, n.DisplayName())
	case areDifferentHosts(info.Hostname, n.Hostname):
		return f.checkRenamed(ctx, n, info)
	}
	return nil
}

// isRejection reports whether an nsqd has refused a request, so that repeating it is useless.
func isRejection(err error) bool {
	rejected, ok := errors.AsType[*nsqdapi.Error](err)
	return ok && rejected.Status < http.StatusInternalServerError
}
