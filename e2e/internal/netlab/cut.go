package netlab

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// Link selects all or part of the traffic from one node to another.
type Link struct {
	From, To *Node
	// Protocol is "tcp" or "udp". An empty string selects both.
	Protocol string
	// Port is the destination port. 0 selects all ports.
	Port int
	// Percent is the share of packets to drop at random. 0 selects all packets.
	Percent int
	// MTU restricts the link to packets longer than this many bytes. 0 selects all packets.
	MTU int
}

// Links is a set of links that are cut and healed together.
type Links []Link

// OneWay returns the traffic from a to b.
func OneWay(a, b *Node) Links { return Links{{From: a, To: b}} }

// Between returns the traffic between two nodes in both directions.
func Between(a, b *Node) Links { return Links{{From: a, To: b}, {From: b, To: a}} }

// Around returns the traffic between a node and each of the others.
func Around(n *Node, others ...*Node) Links {
	var links Links
	for _, other := range others {
		if other != n {
			links = append(links, Between(n, other)...)
		}
	}
	return links
}

// Among returns the traffic between any two of the nodes.
func Among(nodes ...*Node) Links {
	var links Links
	for i, n := range nodes {
		links = append(links, Around(n, nodes[i+1:]...)...)
	}
	return links
}

// Only narrows the links to one protocol and destination port. An empty protocol means all
// protocols, and port 0 means all ports.
func (links Links) Only(protocol string, port int) Links {
	part := slices.Clone(links)
	for i := range part {
		part[i].Protocol = protocol
		part[i].Port = port
	}
	return part
}

// Losing narrows the links to a random share of their packets.
func (links Links) Losing(percent int) Links {
	part := slices.Clone(links)
	for i := range part {
		part[i].Percent = percent
	}
	return part
}

// Above narrows the links to packets longer than mtu bytes. Cutting the result creates an MTU black
// hole.
func (links Links) Above(mtu int) Links {
	part := slices.Clone(links)
	for i := range part {
		part[i].MTU = mtu
	}
	return part
}

// Cut silently drops the links' packets until the returned function is called. Cuts may overlap: a
// link works again once every cut that includes it has been healed.
func (l *Lab) Cut(links Links) (heal func() error, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cutCount++
	number := l.cutCount
	l.links[number] = links
	heal = func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.links, number)
		return l.refilter(links)
	}
	return heal, l.refilter(links)
}

// refilter rewrites the packet filter of each link's receiver. Packets are dropped on arrival,
// because a filter at the sender would return an error to the sending program.
func (l *Lab) refilter(links Links) error {
	done := map[*Node]bool{}
	var errs []error
	for _, link := range links {
		if !done[link.To] {
			done[link.To] = true
			errs = append(errs, link.To.filter(l.rules(link.To)))
		}
	}
	return errors.Join(errs...)
}

// rules returns a node's complete filter, as a script that nft applies atomically.
func (l *Lab) rules(n *Node) []byte {
	var rules bytes.Buffer
	rules.WriteString("table inet lab {}\ndelete table inet lab\n")
	rules.WriteString("table inet lab {\n chain in {\n  type filter hook input priority 0; policy accept;\n")
	for _, links := range l.links {
		for _, link := range links {
			if link.To == n {
				fmt.Fprintln(&rules, " ", link.rule())
			}
		}
	}
	rules.WriteString(" }\n}\n")
	return rules.Bytes()
}

func (link Link) rule() string {
	from, verdict := "ether saddr "+link.From.mac, "drop"
	if link.MTU > 0 {
		from += fmt.Sprintf(" meta length > %d", link.MTU)
	}
	if link.Percent > 0 {
		verdict = fmt.Sprintf("numgen random mod 100 < %d drop", link.Percent)
	}
	switch {
	case link.Protocol == "" && link.Port == 0:
		return from + " " + verdict
	case link.Port == 0:
		return fmt.Sprintf("%s meta l4proto %s %s", from, link.Protocol, verdict)
	case link.Protocol == "":
		return fmt.Sprintf("%s meta l4proto { tcp, udp } th dport %d %s", from, link.Port, verdict)
	}
	return fmt.Sprintf("%s %s dport %d %s", from, link.Protocol, link.Port, verdict)
}
