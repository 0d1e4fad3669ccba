package gossip

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
)

// nodeName returns the name of a replica's node in memberlist. It differs for each start, because memberlist counts the
// incarnations of a node from 1 again.
func nodeName(m Meta) string { return m.ID + "-" + strconv.FormatUint(m.Incarnation, 10) }

// NotifyAlive implements memberlist.AliveDelegate. An error keeps a node out of the list, or an update of it.
//
// memberlist calls it under its lock, for each message that a node is alive. Such messages come in packets, in the list
// of another replica, and when this replica announces itself. What others say about this replica is left to memberlist,
// which refutes it.
func (g *Gossip) NotifyAlive(n *memberlist.Node) error {
	if n.Name == g.name {
		return nil
	}
	m, address, err := checkNode(n)
	if err != nil {
		return err
	}
	if err := g.verify(n.Name, address, m, n.Meta); err != nil {
		return err
	}
	if err := g.checkCluster(n.Name, m); err != nil {
		return err
	}
	return g.members.checkRoom(n.Name, g.asListed(m).ID)
}

// checkNode returns what a node announces, or an error if no replica announces that. memberlist has replaced port 0 by
// its own port.
func checkNode(n *memberlist.Node) (Meta, netip.AddrPort, error) {
	ip, ok := netip.AddrFromSlice(n.Addr)
	ip = ip.Unmap()
	if !ok || ip.IsUnspecified() || ip.IsMulticast() || ip == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
		return Meta{}, netip.AddrPort{}, fmt.Errorf("it cannot be reached at its address, %x", []byte(n.Addr))
	}
	if err := checkVersions([6]uint8{n.PMin, n.PMax, n.PCur, n.DMin, n.DMax, n.DCur}); err != nil {
		return Meta{}, netip.AddrPort{}, err
	}
	m, err := decodeMeta(n.Meta)
	if err == nil && n.Name != nodeName(m) {
		err = fmt.Errorf("its metadata is that of %s", nodeName(m))
	}
	return m, netip.AddrPortFrom(ip, n.Port), err
}

const (
	// maxNonServers is how many living nodes are listed that are not servers of this replica's cluster. New replicas
	// are not servers until the leader has added them. More would also delay the detection of failures, because
	// memberlist asks one node a second.
	maxNonServers = 32
	// maxLives is how many living nodes are listed for one server. One that restarts is listed twice for some seconds.
	maxLives = 4
	// maxRecent bounds the nodes of each kind that are alive or have died within recently. memberlist lists dead nodes
	// for about so long, and sends its list to the others.
	maxRecent = 64
	recently  = time.Minute
)

// checkRoom returns an error if the list has no room for a new node of the replica with that id.
func (ms *Members) checkRoom(node, id string) error {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.nodes[node].Alive {
		return nil
	}
	servers := ms.servers()
	what, most := "nodes of this server", maxLives
	if !servers[id] {
		what, most = "nodes that are not part of the cluster", maxNonServers
	}
	living, recent := 0, 0
	for _, other := range ms.nodes {
		switch {
		case other.ID != id && (servers[id] || servers[other.ID]):
		case other.Alive:
			living++
			recent++
		case time.Since(other.Gone) < recently:
			recent++
		}
	}
	if living >= most || recent >= maxRecent {
		return fmt.Errorf("%d %s are listed already, %d of them alive: it has to wait", recent, what, living)
	}
	return nil
}

// forgetNonServers removes dead nodes that are no servers, beyond the newest maxRecent. The caller holds the lock.
func (ms *Members) forgetNonServers() {
	servers := ms.servers()
	var dead []Member
	for _, m := range ms.nodes {
		if !m.Alive && !servers[m.ID] {
			dead = append(dead, m)
		}
	}
	slices.SortFunc(dead, func(a, b Member) int { return a.Gone.Compare(b.Gone) })
	for _, m := range dead[:max(0, len(dead)-maxRecent)] {
		delete(ms.nodes, m.Node)
	}
}
