package network

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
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
// reopens the replica, it must pass them as Network.Former.
func (n *Network) OwnAddresses() []netip.Addr {
	all := slices.Concat(n.Former, n.own)
	return all[max(0, len(all)-maxFormer):]
}

// Watcher notices when the machine loses an advertised address.
type Watcher struct {
	Network
	Host    host.Host
	ID      string
	Space   *storage.Space
	Members *gossip.Members
	// Seeds returns the gossip addresses at which this replica looks for others.
	Seeds func() []string
	// Resolve looks up the names of this machine.
	Resolve func(context.Context, string) []netip.Addr
	// Restart asks for the replica to be reopened.
	Restart    func()
	Conditions *findings.Conditions
	Log        *slog.Logger
}

// Run requests a restart when the machine has exchanged an advertised IP address for another,
// because memberlist cannot change its address. If a restart would not help, Run reports the
// lost address. It runs until ctx is canceled.
//
// A restart needs the old address to be gone from the machine. A change in DNS is not enough, so that a
// wrong record cannot restart all replicas at once.
func (w *Watcher) Run(ctx context.Context) error {
	defer w.Conditions.Clear(findings.Address, "")
	wasLost := false
	await.Tick(ctx, addressInterval, func(time.Duration) {
		lost := slices.IndexFunc(w.own, w.isForeign)
		others := w.peerAddresses()
		switch {
		case w.OnPeerElsewhere != nil && w.Space.Full() == nil && w.seesPeerElsewhere():
			w.Log.Warn("-broadcast-address is a loopback address, but a replica on another machine has appeared: " +
				"restarting to advertise an address that it can reach")
			w.OnPeerElsewhere()
			w.Restart()
		// A standalone replica keeps its connections, since no other replica needs its address.
		case lost < 0 || len(others) == 0:
			w.Conditions.Clear(findings.Address, "")
		case !wasLost: // The interface may be in the middle of its reconfiguration.
		case w.canMove(ctx, others):
			w.Log.Warn("this machine's IP address has changed: restarting to advertise the new one",
				"old", w.own[lost])
			w.Restart()
		default:
			w.Conditions.Set(lostAddress(w.own[lost]))
		}
		wasLost = lost >= 0
	})
	return nil
}

func (w *Watcher) isForeign(ip netip.Addr) bool { return hostaddr.IsForeign(w.Host, ip) }

// seesPeerElsewhere reports whether gossip lists a live replica on another machine.
func (w *Watcher) seesPeerElsewhere() bool {
	return slices.ContainsFunc(w.Members.All(), func(m gossip.Member) bool {
		return m.Alive && m.ID != w.ID && w.isForeign(GossipIP(m.Gossip))
	})
}

// peerAddresses returns the gossip addresses of the replicas that this one knows or looks for.
func (w *Watcher) peerAddresses() []string {
	all := w.Seeds()
	for _, m := range w.Members.All() {
		if m.ID != w.ID {
			all = append(all, m.Gossip)
		}
	}
	return all
}

// canMove reports whether a restart would advertise only addresses that the machine has, and from which
// there is a route to the other replicas. It may block on DNS.
func (w *Watcher) canMove(ctx context.Context, others []string) bool {
	if w.Space.Full() != nil { // The replica could not be opened again.
		return false
	}
	n := w.Network
	n.Gossip.Advertise, n.ClusterAdvertise, n.Former = n.configured.gossip, n.configured.cluster, w.OwnAddresses()
	n.FindAddress(w.Host, w.Seeds(), w.Resolve)
	next := n.advertised()
	if !hostaddr.IsLiteral(hostaddr.HostOf(next.gossip)) || len(n.own) == 0 || len(n.own) < len(next.ips()) {
		return false
	}
	// While the network is down, the machine may be left with the address of a container bridge.
	ctx, cancel := context.WithTimeout(ctx, addressInterval)
	defer cancel()
	routes := await.Gather(others, func(address string) (bool, error) {
		return hostaddr.Reachable(hostaddr.SourceFor(ctx, w.Host, "udp", address)), nil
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

// GossipIP returns the IP address of a gossip address, or the zero address if that is not known.
func GossipIP(address string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(address)
	return parsed.Addr()
}
