package cluster

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/network"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// startGossip starts gossip and gives it the addresses at which to look for other replicas.
// startGossip may block on a DNS lookup.
func startGossip(
	cfg Config,
	data *storage.DataPath,
	callbacks gossip.Callbacks,
	members *gossip.Members,
) (*gossip.Gossip, error) {
	cfg.Gossip.Host = cfg.Host
	g, err := gossip.Start(cfg.Gossip, callbacks, members, cfg.Logger)
	if err != nil {
		return nil, err
	}
	if !cfg.Left {
		stored := data.Identity()
		g.AddSeeds(gossip.WithPorts(cfg.Gossip.Join)...)
		g.AddGiven(stored.GivenAddrs...)
		g.Remember(stored.Peers...)
	}
	return g, nil
}

// seeds returns the gossip addresses at which this replica looks for others: the -join addresses, and
// the addresses stored in the data path.
func seeds(cfg Config, data *storage.DataPath) []string {
	if cfg.Left {
		return nil
	}
	known := data.Identity()
	return slices.Concat(gossip.WithPorts(cfg.Gossip.Join), known.GivenAddrs, known.Peers)
}

// GossipPort returns the port on which gossip listens.
func (r *Replica) GossipPort() int { return r.gossip.Port }

// joinIfMissing is called when another replica connects to this one. If gossip does not list the
// other replica as a live member of this cluster, joinIfMissing makes gossip contact the join
// addresses again.
func (r *Replica) joinIfMissing(id string) {
	m, known := r.members.Get(id)
	if !known || !m.Alive || (m.Cluster != "" && m.Cluster != r.data.Cluster()) {
		r.gossip.JoinSoon()
	}
}

// announceFormat updates this replica's gossip metadata whenever a new log entry format takes effect.
// It runs until ctx is canceled.
func (r *Replica) announceFormat(ctx context.Context) error {
	var announced uint64
	await.Tick(ctx, duties.RaiseEvery, func(time.Duration) {
		if inForce := r.registry.Head().Format(); inForce != announced {
			announced = inForce
			r.gossip.Update()
		}
	})
	return nil
}

// OwnAddresses returns the value of Network.Former for reopening this replica.
func (r *Replica) OwnAddresses() []netip.Addr { return r.cfg.OwnAddresses() }

func (r *Replica) addressWatcher() *network.Watcher {
	return &network.Watcher{
		Network:    r.cfg.Network,
		Host:       r.cfg.Host,
		ID:         r.data.ID,
		Space:      r.stores.Space,
		Members:    r.members,
		Seeds:      func() []string { return seeds(r.cfg, r.data) },
		Resolve:    r.peers.Resolver.LookUpOwn,
		Responds:   r.gossip.Responds,
		Replicates: r.replicates,
		Probe:      r.probePeers,
		Restart:    r.membership.RequestRestart,
		Conditions: r.cfg.Conditions,
		Log:        r.log,
	}
}

// replicates implements network.Watcher.Replicates.
func (r *Replica) replicates() bool {
	term := r.terms.Term()
	if !term.Own {
		return term.HasLeader()
	}
	return slices.ContainsFunc(r.transport.LastContacts(term.Number, r.servers.OtherServers()),
		func(at time.Time) bool { return time.Since(at) < r.cfg.RaftTimeout })
}

// probePeers implements network.Watcher.Probe.
func (r *Replica) probePeers(ctx context.Context, gossipAddresses []string) []string {
	if found := r.gossip.Responding(ctx, gossipAddresses, r.keys.Gossip()); len(found) > 0 {
		return found
	}
	ctx, cancel := context.WithTimeout(ctx, r.peers.ScaleTimeout(port.HandshakeTimeout))
	defer cancel()
	probe := func(id string) []string {
		hellos := await.Gather(r.peers.Addresses(id), func(address string) (peers.Hello, error) {
			return r.port.Probe(ctx, id, address)
		})
		return slices.Collect(maps.Keys(hellos))
	}
	return slices.Concat(await.Map(r.servers.OtherServers(), probe)...)
}
