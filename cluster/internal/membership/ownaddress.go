package membership

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

// WarnOfAddress logs a warning if this replica gives others a loopback address, although one of them is on another
// machine. It returns true if it has logged it.
func (m *Membership) WarnOfAddress(ctx context.Context) (warned bool) {
	me := m.meta()
	wrong := loopbackFlags(map[string]string{"-gossip-advertise-address": m.gossip.Address,
		"-cluster-advertise-address": me.ClusterAddress(), "-broadcast-address": gossip.JoinHostPort(me.Host, 1)})
	if len(wrong) == 0 {
		return false
	}
	for _, other := range m.livingOthers() {
		theirs, err := netip.ParseAddrPort(other.Gossip)
		if err != nil || !hostaddr.Reachable(theirs.Addr()) {
			continue
		}
		mine := hostaddr.SourceFor(ctx, m.host, "udp", other.Gossip)
		if !mine.IsValid() || mine == theirs.Addr() { // it is on this machine
			continue
		}
		m.log.Warn("this replica gives the others a loopback address, where each of them finds only itself: set "+
			strings.Join(wrong, ", ")+
			" to an address of this machine", "such_as", mine, "seen_by", other.Name)
		return true
	}
	return false
}

// loopbackFlags returns the flags, sorted, whose address (host:port) is a loopback address.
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
