package netlab

import (
	"errors"
	"fmt"
)

// movedPrefix is the address prefix of a second network on the bridge. Move assigns addresses from
// that network. Node.IP is outside it and never changes, so clients can still reach a node after a
// Move.
const movedPrefix = "10.98"

// Network is the CIDR block that contains every lab address.
const Network = "10.98.0.0/15"

// NewAddress returns an address that no node has used yet.
func (l *Lab) NewAddress() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.moves++
	return fmt.Sprintf("%s.%d.%d", movedPrefix, l.moves/250, 1+l.moves%250)
}

// PeerIP returns the address at which other nodes should reach n.
func (n *Node) PeerIP() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.movedIP != "" {
		return n.movedIP
	}
	return n.IP
}

// Move replaces the node's peer address. Connections to the old address hang from then on.
func (n *Node) Move(address string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	if n.movedIP != "" {
		errs = append(errs, ip("-n", n.namespace, "address", "delete", n.movedIP+"/32", "dev", "eth0"))
	}
	n.movedIP = address
	return errors.Join(append(errs,
		ip("-n", n.namespace, "address", "add", address+"/32", "dev", "eth0"),
		ip("-n", n.namespace, "route", "replace", movedPrefix+".0.0/16", "dev", "eth0", "src", address))...)
}

// mac returns the hardware address for a node, which does not change when the node moves.
func mac(number int) string { return fmt.Sprintf("02:00:00:00:00:%02x", number) }
