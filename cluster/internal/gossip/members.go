package gossip

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Members lists the replicas that gossip knows, including this one. Dead servers stay listed for 24
// hours, and other dead replicas for a minute. There is always room for the cluster's servers, but
// only limited room for other replicas; see checkRoom. Members is safe for concurrent use.
type Members struct {
	// Changed receives a value after each change. It supports only one receiver.
	Changed chan struct{}

	mu sync.Mutex
	// nodes is keyed by Member.Node.
	nodes     map[string]Member
	sightings []Member
	// servers is Callbacks.Servers, but never nil.
	servers func() map[string]bool
}

// Member is one replica as gossip describes it.
type Member struct {
	Meta
	// Node is the name of the replica's memberlist node, which consists of its ID and incarnation.
	Node string
	// Gossip is the host:port of the replica's gossip.
	Gossip string
	// Alive is true until memberlist declares the node dead or the node leaves.
	Alive bool
	// Gone is when Alive became false.
	Gone time.Time

	// announcement is the encoded Meta with its signature. Only a peek sets it.
	announcement string
}

// IsOf reports whether the replica either belongs to the given cluster or has no cluster. Even a
// replica with a known ID may belong to another cluster, because `raftlookupd recover` creates a
// new cluster.
func (m Meta) IsOf(cluster string) bool { return m.Cluster == "" || m.Cluster == cluster }

// IsFounder reports whether the replica is waiting to bootstrap a cluster.
func (m Meta) IsFounder() bool { return m.Cluster == "" && m.Expect > 0 && !m.Reader && !m.Left }

// deadKept is how long dead servers stay listed.
const deadKept = 24 * time.Hour

func NewMembers() *Members {
	return &Members{
		nodes:   make(map[string]Member),
		Changed: make(chan struct{}, 1),
		servers: func() map[string]bool { return nil },
	}
}

func (ms *Members) setServers(servers func() map[string]bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.servers = servers
}

// Put adds or replaces a member. Put also removes the members that have been dead for deadKept.
// Older incarnations of the same replica are removed sooner, after recentWindow.
func (ms *Members) Put(m Member) {
	ms.mu.Lock()
	ms.nodes[m.Node] = m
	for name, other := range ms.nodes {
		kept := deadKept
		if other.ID == m.ID && other.Incarnation < m.Incarnation {
			kept = recentWindow
		}
		if !other.Alive && time.Since(other.Gone) > kept {
			delete(ms.nodes, name)
		}
	}
	ms.mu.Unlock()
	await.Wake(ms.Changed)
}

// setSightings replaces the list of sightings. A sighting is a replica of another cluster that was
// found at one of this replica's join addresses. Such replicas do not gossip with this one, and are
// listed only so that the status can report the misconfiguration.
func (ms *Members) setSightings(sightings []Member) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.sightings = sightings[:min(len(sightings), maxNonServers)]
}

// node returns the member with the given node name, or the zero Member.
func (ms *Members) node(name string) Member {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	return ms.nodes[name]
}

// isServer reports whether an ID belongs to one of Raft's servers.
func (ms *Members) isServer(id string) bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	return ms.servers()[id]
}

// lists reports whether a node is listed with the same address and the same Meta.
func (ms *Members) lists(node string, address netip.AddrPort, m Meta) bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	known, ok := ms.nodes[node]
	return ok && known.Meta == m && known.Gossip == address.String()
}

// setGone marks a node as dead.
func (ms *Members) setGone(node string) {
	ms.mu.Lock()
	if m, known := ms.nodes[node]; known && m.Alive {
		m.Alive = false
		m.Gone = time.Now()
		ms.nodes[node] = m
		ms.forgetNonServers()
	}
	ms.mu.Unlock()
	await.Wake(ms.Changed)
}

// All returns one member per ID, sorted by name and ID. If an ID has several incarnations, All
// picks the newest live one. If none is alive, it picks the newest dead one.
func (ms *Members) All() []Member {
	byID := make(map[string]Member)
	ms.each(func(m Member) {
		if old, known := byID[m.ID]; !known || m.supersedes(old) {
			byID[m.ID] = m
		}
	})
	return slices.SortedFunc(maps.Values(byID), func(a, b Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
}

// forgetDeparted removes the non-servers that have been dead for recentWindow. The caller must hold
// ms.mu.
func (ms *Members) forgetDeparted() {
	maps.DeleteFunc(ms.nodes, func(_ string, m Member) bool {
		return !m.Alive && time.Since(m.Gone) > recentWindow && !ms.servers()[m.ID]
	})
}

// Get returns the member that All would return for an ID, and reports whether there is one.
func (ms *Members) Get(id string) (found Member, ok bool) {
	ms.each(func(m Member) {
		if m.ID == id && (!ok || m.supersedes(found)) {
			found, ok = m, true
		}
	})
	return found, ok
}

// each calls f for every listed node and sighting, with ms.mu held.
func (ms *Members) each(f func(Member)) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.forgetDeparted()
	for _, m := range ms.nodes {
		f(m)
	}
	for _, m := range ms.sightings {
		f(m)
	}
}

// supersedes reports whether the receiver describes its replica better than the argument does.
func (m Member) supersedes(other Member) bool {
	return (m.Alive && !other.Alive) || (m.Alive == other.Alive && m.Incarnation > other.Incarnation)
}
