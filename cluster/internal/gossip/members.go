package gossip

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// Members lists the replicas that gossip knows, this one included. Dead servers stay in the list for 24
// hours, and other dead replicas for a minute. It has room for every server of the cluster and for some
// others, see checkRoom. It is safe for concurrent use.
type Members struct {
	Changed chan struct{} // receives a value after a change; it is for one reader

	mu        sync.Mutex
	nodes     map[string]Member      // by Member.Node
	sightings []Member               // see setSightings
	servers   func() map[string]bool // see Callbacks.Servers; never nil
}

// Member is one replica as gossip describes it.
type Member struct {
	Meta
	Node   string    // name of the node in memberlist: id-incarnation
	Gossip string    // host:port of its gossip
	Alive  bool      // it answers gossip
	Gone   time.Time // when it stopped to answer; valid unless Alive
}

// IsOf reports whether the member is part of a cluster, or of none. One with a known id may have
// moved to another cluster, because raftlookupd recover makes a new one.
func (m Meta) IsOf(cluster string) bool { return m.Cluster == "" || m.Cluster == cluster }

// deadKept is how long dead replicas stay in the list.
const deadKept = 24 * time.Hour

// NewMembers returns an empty list.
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

// Put adds or replaces a member. It removes members that have been dead for too long, or for
// recently if the replica has a newer incarnation.
func (ms *Members) Put(m Member) {
	ms.mu.Lock()
	ms.nodes[m.Node] = m
	for name, other := range ms.nodes {
		kept := deadKept
		if other.ID == m.ID && other.Incarnation < m.Incarnation {
			kept = recently
		}
		if !other.Alive && time.Since(other.Gone) > kept {
			delete(ms.nodes, name)
		}
	}
	ms.mu.Unlock()
	ms.notify()
}

// setSightings replaces the replicas of other clusters that this one has found at its own addresses.
// They take no part in gossip, and are listed so that the status can report the misconfiguration.
func (ms *Members) setSightings(sightings []Member) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.sightings = sightings[:min(len(sightings), maxNonServers)]
}

// node returns the member that has a node name, or the zero Member.
func (ms *Members) node(name string) Member {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	return ms.nodes[name]
}

// isServer reports whether an id is that of one of Raft's servers.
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
		m.Alive, m.Gone = false, time.Now()
		ms.nodes[node] = m
		ms.forgetNonServers()
	}
	ms.mu.Unlock()
	ms.notify()
}

// notify sends to Changed. It does not block.
func (ms *Members) notify() {
	select {
	case ms.Changed <- struct{}{}:
	default:
	}
}

// All returns one member for each id, sorted by name and id. Of several incarnations it returns the
// newest that is alive, or the newest if all are dead.
func (ms *Members) All() []Member {
	ms.mu.Lock()
	byID := make(map[string]Member)
	ms.forgetDeparted()
	for _, m := range append(slices.Collect(maps.Values(ms.nodes)), ms.sightings...) {
		old, known := byID[m.ID]
		if !known || m.Alive && !old.Alive || m.Alive == old.Alive && m.Incarnation > old.Incarnation {
			byID[m.ID] = m
		}
	}
	ms.mu.Unlock()
	all := make([]Member, 0, len(byID))
	for _, m := range byID {
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return all
}

// forgetDeparted removes the nodes that are no servers and have been dead for a while. The caller holds
// the lock.
func (ms *Members) forgetDeparted() {
	maps.DeleteFunc(ms.nodes, func(_ string, m Member) bool {
		return !m.Alive && time.Since(m.Gone) > recently && !ms.servers()[m.ID]
	})
}

// Get returns the member that All has for an id, and false without one.
func (ms *Members) Get(id string) (Member, bool) {
	for _, m := range ms.All() {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}
