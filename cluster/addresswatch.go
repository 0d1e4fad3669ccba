package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

const (
	// addressInterval is how often a replica checks that its machine still has the advertised addresses.
	addressInterval = 2 * time.Second
	// maxFormer bounds the length of Network.Former.
	maxFormer = 8
)

// ips returns the advertised IP addresses that other machines can connect to.
func (a advertised) ips() (all []netip.Addr) {
	for _, address := range []string{a.gossip, a.cluster} {
		if ip, err := netip.ParseAddr(hostaddr.HostOf(address)); err == nil && hostaddr.Reachable(ip) {
			all = append(all, ip)
		}
	}
	return slices.Compact(all)
}

// OwnAddresses returns the addresses of this machine that this process has advertised. If the process
// reopens the replica, it must pass them to Open as Network.Former.
func (r *Replica) OwnAddresses() []netip.Addr {
	all := slices.Concat(r.cfg.Former, r.cfg.own)
	return all[max(0, len(all)-maxFormer):]
}

// watchAddress requests a restart when the machine has exchanged an advertised IP address for another,
// because memberlist cannot change its address. If a restart would not help, watchAddress reports the
// lost address. It runs until ctx is canceled.
//
// A restart needs the old address to be gone from the machine. A change in DNS is not enough, so that a
// wrong record cannot restart all replicas at once.
func (r *Replica) watchAddress(ctx context.Context) error {
	defer r.cfg.Conditions.Clear(findings.Address, "")
	wasLost := false
	await.Tick(ctx, addressInterval, func(time.Duration) {
		lost := slices.IndexFunc(r.cfg.own, r.isForeign)
		others := r.peerAddresses()
		switch {
		case r.cfg.OnPeerElsewhere != nil && r.stores.Space.Full() == nil && r.seesPeerElsewhere():
			r.log.Warn("-broadcast-address is a loopback address, but a replica on another machine has appeared: " +
				"restarting to advertise an address that it can reach")
			r.cfg.OnPeerElsewhere()
			r.membership.RequestRestart()
		// A standalone replica keeps its connections, since no other replica needs its address.
		case lost < 0 || len(others) == 0:
			r.cfg.Conditions.Clear(findings.Address, "")
		case !wasLost: // The interface may be in the middle of its reconfiguration.
		case r.canMove(ctx, others):
			r.log.Warn("this machine's IP address has changed: restarting to advertise the new one",
				"old", r.cfg.own[lost])
			r.membership.RequestRestart()
		default:
			r.cfg.Conditions.Set(lostAddress(r.cfg.own[lost]))
		}
		wasLost = lost >= 0
	})
	return nil
}

func (r *Replica) isForeign(ip netip.Addr) bool { return hostaddr.IsForeign(r.cfg.Host, ip) }

// seesPeerElsewhere reports whether gossip lists a live replica on another machine.
func (r *Replica) seesPeerElsewhere() bool {
	return slices.ContainsFunc(r.members.All(), func(m gossip.Member) bool {
		return m.Alive && m.ID != r.data.ID && r.isForeign(gossipIP(m.Gossip))
	})
}

// peerAddresses returns the gossip addresses of the replicas that this one knows or looks for.
func (r *Replica) peerAddresses() []string {
	all := seeds(r.cfg, r.data)
	for _, m := range r.members.All() {
		if m.ID != r.data.ID {
			all = append(all, m.Gossip)
		}
	}
	return all
}

// canMove reports whether a restart would advertise only addresses that the machine has, and from which
// there is a route to the other replicas. It may block on DNS.
func (r *Replica) canMove(ctx context.Context, others []string) bool {
	if r.stores.Space.Full() != nil { // The replica could not be opened again.
		return false
	}
	n := r.cfg.Network
	n.Gossip.Advertise, n.ClusterAdvertise, n.Former = n.configured.gossip, n.configured.cluster, r.OwnAddresses()
	n.findAddress(r.cfg.Host, seeds(r.cfg, r.data), r.peers.Resolver.LookUpOwn)
	next := n.advertised()
	if !hostaddr.IsLiteral(hostaddr.HostOf(next.gossip)) || len(n.own) == 0 || len(n.own) < len(next.ips()) {
		return false
	}
	// While the network is down, the machine may be left with the address of a container bridge.
	ctx, cancel := context.WithTimeout(ctx, addressInterval)
	defer cancel()
	routes := await.Gather(others, func(address string) (bool, error) {
		return hostaddr.Reachable(hostaddr.SourceFor(ctx, r.cfg.Host, "udp", address)), nil
	})
	return slices.ContainsFunc(others, func(address string) bool { return routes[address] })
}

func lostAddress(ip netip.Addr) findings.Condition {
	return findings.Condition{
		Kind: findings.Address,
		What: fmt.Sprintf("%s advertises an address that its machine no longer has: %s", findings.Replica, ip),
		Why:  "the other replicas cannot connect to " + findings.Replica + " there",
		Do: "give the machine that address back, or replace it in the flags and DNS records of " + findings.Replica +
			" and restart it: `sudo systemctl restart raftlookupd`",
		RootCause: true,
	}
}
