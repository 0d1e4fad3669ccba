package cluster

import (
	"context"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/membership"
)

// startGossip may block on a DNS lookup.
func (r *Replica) startGossip() error {
	cfg, port := r.cfg.Gossip, r.network.port
	cfg.Host = r.cfg.Host
	cfg.Deaf = r.cfg.hooks.deaf // in a copy, because greetings read r.cfg already
	g, err := gossip.Start(cfg, gossip.Callbacks{
		Describe: r.announcer.meta,
		Learn:    port.Book.LearnGossip,
		Known:    func(id string) string { return port.Book.Get(id).Gossip },
		Diagnose: port.WrongPorts,
		Servers:  r.network.servers.ServerIDs,
		Keys:     port.Keys,
		Migrating: func(ctx context.Context) bool {
			n, _ := r.Migration().Nsqlookupds(ctx)
			return n > 0
		},
		FetchKeys: func(ctx context.Context, addresses []string) (bool, string) {
			return r.membership.FetchKeys(ctx, addresses)
		},
	}, r.announcer.members, r.log)
	if err != nil {
		return err
	}
	r.lifecycle.atRelease(g.Close)
	if !r.cfg.Left {
		stored := r.disk.data.Identity()
		g.AddSeeds(gossip.WithPorts(cfg.Join)...)
		g.AddGiven(stored.Given...)
		g.Remember(stored.Peers...)
	}
	r.network.gossip = g
	r.announcer.gossip.Store(g)
	return nil
}

func newMembership(r *Replica) *membership.Membership {
	m := &membership.Membership{
		View:          r.view,
		JoinAddresses: r.cfg.Gossip.Join,
		Meta:          r.announcer.meta,
		Left:          &r.announcer.left,
		Journal:       r.journal,
		Leader:        r.leader,
		Seeds:         r.network.gossip,
		Restarts:      make(chan struct{}),
		Predecessors:  r.Migration(),
	}
	m.Waiting.Store(new(membership.WaitReason))
	return m
}
