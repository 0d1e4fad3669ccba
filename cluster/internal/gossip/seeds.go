package gossip

import (
	"context"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Addresses returns the join addresses (host:port) from both -join and `lookupctl join`.
func (g *Gossip) Addresses() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return appendNew(slices.Clone(g.seeds), g.givenAddrs...)
}

// AddSeeds adds addresses (host:port) from -join.
func (g *Gossip) AddSeeds(addresses ...string) { g.add(&g.seeds, addresses) }

// AddGiven adds addresses (host:port) from `lookupctl join`. They take precedence over -join.
func (g *Gossip) AddGiven(addresses ...string) { g.add(&g.givenAddrs, addresses) }

// Remember adds addresses (host:port) where members of this replica's cluster were seen. The
// addresses may belong to any machine by now, so they are used only to find that same cluster
// again.
func (g *Gossip) Remember(addresses ...string) { g.add(&g.remembered, addresses) }

func (g *Gossip) add(to *[]string, addresses []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	*to = slices.DeleteFunc(appendNew(*to, addresses...), func(a string) bool { return a == g.Address })
}

// appendNew appends the addresses that the list does not contain yet.
func appendNew(list []string, addresses ...string) []string {
	for _, a := range addresses {
		if !slices.Contains(list, a) {
			list = append(list, a)
		}
	}
	return list
}

// joinRound reads the member list at every address, joins the addresses where suitable replicas
// respond, and returns what was found at each address.
func (g *Gossip) joinRound(ctx context.Context) (contacts []Contact) {
	if cluster := g.callbacks.Describe().Cluster; cluster != "" {
		contacts = g.rejoin(ctx, cluster)
	} else {
		contacts = g.joinAsBlank(ctx)
	}
	g.storeLookalikes(contacts)
	return contacts
}

// joinAsBlank is joinRound for a replica that has no cluster. The replica surveys the join
// addresses, and joins the clusters that it finds there. If it finds no cluster, it joins the other
// replicas that have no cluster.
func (g *Gossip) joinAsBlank(ctx context.Context) []Contact {
	began := time.Now()
	contacts := g.peekAll(ctx, g.Addresses(), func(Contact) {})
	contacts = append(contacts, g.peekAll(ctx, g.callersToTry(contacts), func(Contact) {})...)
	g.mu.Lock()
	for i := range contacts {
		contacts[i].Given = slices.Contains(g.givenAddrs, contacts[i].Address)
	}
	g.mu.Unlock()
	g.storeSurvey(began, contacts)
	clusters := Survey{Contacts: contacts}.Clusters()
	await.Each(contacts, func(c Contact) {
		if c.State == Responded && (len(clusters) == 0 || clusters[c.Cluster] > 0) {
			g.join(c)
		}
	})
	return contacts
}

// rejoin joins the addresses where this replica's own cluster responds. The addresses tried are the
// join addresses, the remembered addresses, and the last known address of each server that gossip
// does not see.
func (g *Gossip) rejoin(ctx context.Context, cluster string) []Contact {
	g.mu.Lock()
	seeds := slices.Clone(g.seeds)
	addresses := appendNew(slices.Clone(seeds), slices.Concat(g.givenAddrs, g.remembered)...)
	g.mu.Unlock()
	for _, id := range g.unseen() {
		if at := g.callbacks.Known(id); at != "" {
			addresses = appendNew(addresses, at)
		}
	}
	own := g.callbacks.Describe().ID
	isOurs := func(m Member) bool {
		return m.ID != own && (m.Cluster == cluster || (m.Cluster == "" && g.members.isServer(m.ID)))
	}
	contacts := g.peekAll(ctx, addresses, func(c Contact) {
		if (c.Cluster == "" || c.Cluster == cluster) && slices.ContainsFunc(c.members, isOurs) {
			g.join(c)
		}
	})

	// Finding another cluster at a remembered address is normal, because addresses are reused.
	// Report another cluster only if it is at a -join address, or if the responding replica has the
	// ID of one of this cluster's servers. The latter happens after `raftlookupd recover`.
	var sightings []Member
	for _, c := range contacts {
		for _, m := range c.responder() {
			if !m.IsOf(cluster) && (slices.Contains(seeds, c.Address) || g.members.isServer(m.ID)) {
				m.Meta = g.asListed(m.Meta)
				sightings = append(sightings, m)
			}
		}
	}
	g.members.setSightings(sightings)
	g.keysDiffer.Store(g.signsWithOtherKeys(cluster, contacts))
	g.storeOutsiders(cluster, contacts)

	if len(g.members.servers()) > 1 && len(g.unseen()) == 0 {
		// The remembered addresses are not needed after this, because Callbacks.Known supplies
		// newer ones.
		g.mu.Lock()
		g.givenAddrs = nil
		g.remembered = nil
		g.mu.Unlock()
	}
	return contacts
}

func (g *Gossip) storeOutsiders(cluster string, contacts []Contact) {
	outsiders := Endpoints(slices.DeleteFunc(slices.Clone(contacts), func(c Contact) bool {
		return c.State != Locked && (c.Cluster == "" || c.Cluster == cluster)
	}))
	g.mu.Lock()
	defer g.mu.Unlock()
	g.outsiders = outsiders
}

// Outsiders returns the gossip addresses at which this replica, as a member of a cluster, last found
// a replica that belongs to another cluster or uses other gossip keys. It does not block.
func (g *Gossip) Outsiders() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.outsiders
}

// peekAll runs peekEach concurrently for all addresses.
func (g *Gossip) peekAll(ctx context.Context, addresses []string, found func(Contact)) []Contact {
	results := await.Map(addresses[:min(len(addresses), MaxSeeds)], func(address string) []Contact {
		return g.peekEach(ctx, address, g.ring(), found)
	})
	return slices.Concat(results...)
}

// join merges member lists with a replica that Peek has found. After a failure, the next round tries
// again.
func (g *Gossip) join(c Contact) {
	g.joinAddress(c.ip.String())

	// A load balancer may have routed the join to a different replica than the one that Peek
	// reached, or back to this one.
	found := c.responder()
	missed := slices.IndexFunc(found, func(m Member) bool {
		return m.Cluster == c.Cluster && m.Gossip != c.ip.String() && !g.members.node(m.Node).Alive
	})
	if missed >= 0 {
		g.joinAddress(found[missed].Gossip)
	}
}

func (g *Gossip) joinAddress(address string) {
	if _, err := g.list.Join([]string{address}); err != nil {
		g.log.Debug("gossip: join failed", "address", address, "error", err)
	}
}
