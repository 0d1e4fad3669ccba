package nsqds

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// An nsqd has two names. Its node name, broadcast_address:http_port, identifies it in the HTTP API
// and the JSON output. Its display name, broadcast_address:tcp_port, appears in human-readable
// output, the history, the findings and the console. Every command accepts both names.

// ListNodes formats the display names of nodes for an error message.
func (f *Fleet) ListNodes(nodes []string) string {
	return output.Abbreviate(f.Names.OfAll(nodes), maxNames)
}

// OnlyNode returns the node that matches the given name, or "" if no node matches. An ambiguous
// name is an error.
func (f *Fleet) OnlyNode(nodes []client.Node, name string) (string, error) {
	switch found := matchNodes(nodes, name); len(found) {
	case 0:
		return "", nil
	case 1:
		return found[0], nil
	default:
		return "", fmt.Errorf("%s matches several nsqds; choose one of: %s", name, f.ListNodes(found))
	}
}

// NodeNames returns the sorted, distinct names of nodes.
func NodeNames(nodes []client.Node) []string {
	var names []string
	for _, n := range nodes {
		names = append(names, n.Node)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// matchNodes returns the nodes that match a name, which may be a URL, host:port or host. An exact
// match wins. If there is no exact match, the host may be an nsqd's broadcast address, hostname or
// remote IP, and the port may be its HTTP or TCP port.
func matchNodes(nodes []client.Node, name string) []string {
	name, host, port := splitNsqdName(name)
	all := NodeNames(nodes)
	if slices.Contains(all, name) {
		return []string{name}
	}
	return NodeNames(slices.DeleteFunc(slices.Clone(nodes), func(n client.Node) bool {
		// Compare the whole name, because SplitHostPort rejects IPv6 hosts without brackets.
		if n.DisplayName() == name {
			return false
		}
		remote, _, _ := net.SplitHostPort(n.RemoteAddress)
		knownAs := func(known string) bool { return sameHost(host, known) }
		return !slices.ContainsFunc([]string{n.BroadcastAddress, n.Hostname, remote}, knownAs) ||
			!slices.Contains([]string{"", strconv.Itoa(n.HTTPPort), strconv.Itoa(n.TCPPort)}, port)
	}))
}

// splitNsqdName reduces a URL, host:port or host to the address in it, and splits that. The port may be empty.
func splitNsqdName(name string) (address, host, port string) {
	if _, rest, found := strings.Cut(name, "://"); found {
		name, _, _ = strings.Cut(rest, "/")
	}
	_, port, _ = net.SplitHostPort(name)
	return name, hostaddr.HostOf(name), port
}

// sameHost compares host names case-insensitively and IP addresses by value.
func sameHost(a, b string) bool {
	x, errA := netip.ParseAddr(a)
	y, errB := netip.ParseAddr(strings.Trim(b, "[]"))
	if errA == nil && errB == nil {
		return x.Unmap() == y.Unmap()
	}
	return a != "" && strings.EqualFold(a, b)
}

// WithTopic returns the nodes that have the topic, whether or not they are tombstoned for it.
func WithTopic(nodes []client.Node, topic string) []client.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n client.Node) bool {
		return !slices.ContainsFunc(n.Topics, func(t client.NodeTopic) bool { return t.Name == topic })
	})
}

// MatchDeparted returns the nodes that match a name, which is a URL, host:port or host. The history
// lists only the TCP port of each nsqd. A name with any other port is therefore matched by host
// alone, and the replica later checks whether that port is the nsqd's HTTP port.
func MatchDeparted(departed []history.Producer, name string) []string {
	name, host, port := splitNsqdName(name)
	var nodes []string
	for _, producer := range departed {
		switch {
		// Findings print IPv6 addresses without brackets.
		case producer.String() == name:
			return []string{name}
		case !sameHost(host, producer.Address):
		case port == "":
			nodes = append(nodes, producer.String())
		default:
			nodes = append(nodes, producer.Address+":"+port)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
