package membership

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// watchInterval is how often WatchPeers checks the other replicas.
const watchInterval = 5 * time.Second

// WatchPeers periodically saves the addresses of the other servers, looks for copies of this replica's
// data path, and warns if a peer on another machine cannot reach this replica. It runs until ctx is
// canceled.
func (m *Membership) WatchPeers(ctx context.Context) error {
	warned := false
	await.Tick(ctx, watchInterval, func(time.Duration) {
		m.RememberPeers()
		m.findCopies(ctx)
		warned = warned || m.warnOfLoopback(ctx)
	})
	return nil
}

// RememberPeers writes the gossip addresses of the other servers to the data path if the addresses have
// changed. A replica that joined through lookupctl instead of -join needs them to find its cluster after
// a restart.
func (m *Membership) RememberPeers() {
	addresses := m.gossipAddresses()
	if len(addresses) == 0 || slices.Equal(addresses, m.Data.Identity().Peers) {
		return
	}
	err := m.Data.Update(func(me *storage.Identity) {
		if me.Phase != storage.Leaving {
			me.Peers = addresses
		}
	})
	if err != nil {
		m.Space.WarnOfWrite(m.Log, "cannot save the addresses of the other replicas", err)
	}
}

// maxAddresses bounds the result of gossipAddresses.
const maxAddresses = 16

// gossipAddresses returns the sorted gossip addresses of the other servers. It returns nil if this
// replica is not a server.
func (m *Membership) gossipAddresses() []string {
	return gossipAddresses(m.Data.ID, m.Servers.All(), m.Members.All())
}

func gossipAddresses(own string, servers map[string]raft.Server, members []gossip.Member) []string {
	var addresses []string
	if _, in := servers[own]; !in {
		return nil
	}
	for _, m := range members {
		if _, in := servers[m.ID]; in && m.ID != own && len(addresses) < maxAddresses {
			addresses = append(addresses, m.Gossip)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// warnOfLoopback logs a warning if this replica advertises a loopback address although another
// replica runs on a different machine. The result is true if the warning was logged.
func (m *Membership) warnOfLoopback(ctx context.Context) (warned bool) {
	me := m.Meta()
	wrong := loopbackFlags(map[string]string{"-gossip-advertise-address": m.Gossip.Address,
		"-cluster-advertise-address": me.ClusterAddress(), "-broadcast-address": gossip.JoinHostPort(me.Host, 1)})
	if len(wrong) == 0 {
		return false
	}
	for _, other := range m.livingOthers() {
		theirs, err := netip.ParseAddrPort(other.Gossip)
		if err != nil || !hostaddr.Reachable(theirs.Addr()) {
			continue
		}
		mine := hostaddr.SourceFor(ctx, m.Host, "udp", other.Gossip)
		if !mine.IsValid() || mine == theirs.Addr() { // The other replica is on this machine.
			continue
		}
		m.Log.Warn("this replica advertises a loopback address, which replicas on other machines cannot reach: set "+
			strings.Join(wrong, ", ")+
			" to an address of this machine", "such_as", mine, "seen_by", other.Name)
		return true
	}
	return false
}

// loopbackFlags takes a map from flag names to host:port addresses, and returns the sorted names of
// the flags that hold a loopback address.
func loopbackFlags(addresses map[string]string) []string {
	var flags []string
	for flag, address := range addresses {
		if host, _, err := net.SplitHostPort(address); err == nil && hostaddr.IsLoopback(host) {
			flags = append(flags, flag)
		}
	}
	slices.Sort(flags)
	return flags
}
