package ctl

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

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

// onlyNode returns the node that matches name, or "" if none does. It returns an error if name is
// ambiguous.
func onlyNode(nodes []Node, name string) (string, error) {
	switch found := matchNodes(nodes, name); len(found) {
	case 0:
		return "", nil
	case 1:
		return found[0], nil
	default:
		return "", fmt.Errorf("%s matches several nsqds; choose one of: %s", name, abbreviate(found, 10))
	}
}

// nodeNames returns the sorted, distinct names of nodes.
func nodeNames(nodes []Node) []string {
	var names []string
	for _, n := range nodes {
		names = append(names, n.Node)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// matchNodes returns the nodes that name can refer to. name is a URL, host:port or host. An exact
// match wins. Otherwise the host may be an nsqd's broadcast address, hostname or remote IP, and the
// port may be its HTTP or TCP port.
func matchNodes(nodes []Node, name string) []string {
	if _, rest, found := strings.Cut(name, "://"); found {
		name, _, _ = strings.Cut(rest, "/")
	}
	all := nodeNames(nodes)
	if slices.Contains(all, name) {
		return []string{name}
	}
	host, port, err := net.SplitHostPort(name)
	if err != nil {
		host, port = strings.Trim(name, "[]"), ""
	}
	return nodeNames(slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool {
		remote, _, _ := net.SplitHostPort(n.RemoteAddress)
		knownAs := func(known string) bool { return sameHost(host, known) }
		return !slices.ContainsFunc([]string{n.BroadcastAddress, n.Hostname, remote}, knownAs) ||
			!slices.Contains([]string{"", strconv.Itoa(n.HTTPPort), strconv.Itoa(n.TCPPort)}, port)
	}))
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

// withTopic returns the nodes that have the topic, whether or not they are tombstoned for it.
func withTopic(nodes []Node, topic string) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool {
		return !slices.ContainsFunc(n.Topics, func(t NodeTopic) bool { return t.Name == topic })
	})
}
