package membership

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

// Join makes this replica look for its cluster at a gossip address (host[:port]), now and after each restart. The
// leader of the cluster there then adds it. member is true if this replica is part of that cluster already.
//
// A replica that has formed a cluster of its own, without others and with an empty registry, restarts for it: see
// Restart. Join may block for seconds. If its error is a refusal (api.AsRefusal), nothing was changed.
func (m *Membership) Join(ctx context.Context, address string) (member bool, err error) {
	address = gossip.WithPorts([]string{address})[0]
	if m.isServerAddress(ctx, address) {
		return true, nil
	}
	m.deciding.Lock()
	if m.View.Data.Cluster() == "" {
		defer m.deciding.Unlock()
		return false, m.joinFromNone(ctx, address)
	}
	m.deciding.Unlock()
	if m.isServerAddress(ctx, address) { // the leader may have added it meanwhile
		return true, nil
	}
	return false, m.joinAsBlank(ctx, address)
}

// joinFromNone joins as a replica that is part of no cluster. The leader at the address may add it at once.
func (m *Membership) joinFromNone(ctx context.Context, address string) error {
	err := m.contact(ctx, address)
	if err != nil && m.getOtherKey(ctx, address) {
		err = m.contact(ctx, address)
	}
	if err != nil {
		return err
	}
	m.View.Gossip.AddSeeds(address)
	err = m.View.Data.Enter(storage.Joining, func(me *storage.Identity) {
		me.Cluster = "" // it may have one if this replica was about to form a cluster
		if !slices.Contains(me.Given, address) {
			me.Given = append(slices.Clone(me.Given), address)
		}
	})
	if err != nil {
		return err
	}
	m.Left.Store(false)
	m.View.Gossip.Update()
	m.View.Log.Info("told to join", "address", address)
	return nil
}

// joinAsBlank gives up the cluster that this replica has formed by itself, and restarts it to join another.
func (m *Membership) joinAsBlank(ctx context.Context, address string) error {
	if err := m.canRestartBlank(); err != nil {
		return err
	}
	m.Left.Store(true) // so that the leader there does not add it before the restart
	m.View.Gossip.Update()
	err, seen := m.contact(ctx, address), m.SeesOtherCluster()
	if err != nil && m.otherKey(ctx, address) != "" { // of another cluster; this replica gets it after the restart
		err, seen = nil, true
	}
	if err == nil {
		err = m.canRestartBlank() // again, because nsqds may have registered before Left was set
	}
	if err == nil && !seen {
		err = api.Refuse(api.ErrRefused, "the replica at %s is not part of a cluster: start one there first, or name another", address)
	}
	if err != nil {
		m.Left.Store(false)
		m.View.Gossip.Update()
		return err
	}
	m.View.Log.Info("told to join: restarting as a blank replica", "address", address)
	return m.RestartBlank([]string{address})
}

// canRestartBlank returns a refusal if this replica would lose something by a restart without its data.
func (m *Membership) canRestartBlank() error {
	c := m.View.Registry.Head().Counts()
	return holdings{
		name: m.View.Data.Name, cluster: m.View.Data.Cluster(), servers: len(m.View.Servers()),
		topics: c.Topics, producers: c.Producers, sessions: c.Sessions, unapplied: m.Journal.Acked.Load() > m.Journal.Applied.Load(),
	}.check()
}

// holdings are what a replica would lose by a restart without its data.
type holdings struct {
	name, cluster               string
	servers                     int // of its cluster
	topics, producers, sessions int
	unapplied                   bool // an acknowledged change is not applied yet
}

// check returns a refusal if there is anything to lose.
func (h holdings) check() error {
	switch {
	case h.servers > 1:
		return api.Refuse(api.ErrRefused, "replica %s is part of cluster %.8s… of %d replicas: let it leave first (lookupctl leave)",
			h.name, h.cluster, h.servers)
	case h.servers == 0 && h.cluster != "":
		return api.Refuse(api.ErrRefused, "replica %s was added to cluster %.8s…, and has not received its log yet: "+
			"let it leave first (lookupctl leave), or stop it and move its data path away", h.name, h.cluster)
	case h.topics > 0 || h.producers > 0 || h.sessions > 0 || h.unapplied:
		return api.Refuse(api.ErrRefused, "replica %s has a registry of its own, with %d topics and %d producers, that it would lose: "+
			"save it with lookupctl snapshot save, then stop it, move its data path away, and start it again with -join",
			h.name, h.topics, h.producers)
	}
	return nil
}

// contact has gossip join the replica at a gossip address. It returns a refusal if there is none.
func (m *Membership) contact(ctx context.Context, address string) error {
	_, err := m.View.Gossip.Join(ctx, address)
	wrong := ""
	if err != nil {
		wrong = cmp.Or(m.View.Port.WrongPort(context.Background(), address), m.lockedOutAt(context.Background(), address))
	}
	switch {
	case wrong != "":
		return api.Refuse(api.ErrNoAnswer, "%s", wrong)
	case err != nil:
		return api.Refuse(api.ErrNoAnswer, "no replica answers at gossip address %s (%s): is it the -gossip-address of a running replica, port %d by default?",
			address, api.OneLine(err), gossip.DefaultPort)
	case len(m.View.Gossip.List.Members()) < 2:
		return api.Refuse(api.ErrRefused, "only this replica is at %s: name another replica's gossip address", address)
	}
	return nil
}

// isServerAddress reports whether another server of this replica's cluster has the gossip address. It may ask DNS.
func (m *Membership) isServerAddress(ctx context.Context, address string) bool {
	return slices.ContainsFunc(m.gossipAddresses(), isAt(ctx, address))
}

// isAt returns a function that reports whether the gossip address of a replica is the given one. isAt may ask DNS.
func isAt(ctx context.Context, address string) func(server string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return func(string) bool { return false }
	}
	ips := hostaddr.LookUp(ctx, host)
	return func(server string) bool {
		at, err := netip.ParseAddrPort(server)
		return err == nil && strconv.Itoa(int(at.Port())) == port &&
			(slices.Contains(ips, at.Addr()) || slices.ContainsFunc(ips, netip.Addr.IsLoopback) && hostaddr.IsOwn(at.Addr()))
	}
}

// MayJoin returns an error if the replicas at the addresses where this one is to join are of another cluster than the given one.
// Gossip may connect several clusters. MayJoin may ask DNS.
func (m *Membership) MayJoin(ctx context.Context, cluster string) error {
	members := m.livingOthers()
	if !seesOtherCluster(members, cluster) {
		return nil
	}
	addresses := m.View.Data.Identity().Given // what it was told counts more than -join
	if len(addresses) == 0 {
		addresses = m.View.Gossip.Addresses()
	}
	var wrong error
	for _, address := range addresses {
		is := isAt(ctx, address)
		for _, other := range members {
			switch {
			case other.Cluster == "" || !is(other.Gossip):
			case other.Cluster == cluster:
				return nil
			default:
				wrong = fmt.Errorf("it is to join cluster %.8s… at %s, not cluster %.8s…", other.Cluster, address, cluster)
			}
		}
	}
	return wrong
}
