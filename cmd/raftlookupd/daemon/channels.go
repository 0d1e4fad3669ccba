package daemon

import (
	"context"
	"net"
	"net/netip"
	"strconv"

	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// uncoveredAddress returns the broadcast address if nsqds are redirected to HTTPS there and the
// certificate does not cover it, and "" otherwise. At a loopback address, nsqds reach a sidecar instead.
func (d *Daemon) uncoveredAddress() string {
	if d.certs == nil || d.cfg.Security.Required == "false" || d.cfg.Security.ExemptNsqd {
		return ""
	}
	address := d.broadcast()
	if hostaddr.IsLoopback(address) || d.certs.Leaf().VerifyHostname(address) == nil {
		return ""
	}
	return address
}

// sharesHTTPAddress reports whether other replicas announce the same HTTP address as this one, as they do
// behind a load balancer. The call blocks for up to half a second.
func (d *Daemon) sharesHTTPAddress() bool {
	status := d.node.Status(context.Background())
	return status.SharesHTTPAddress(status.ID)
}

// nsqds maps the IP address of each connected nsqd to that nsqd's HTTP address.
func (d *Daemon) nsqds() map[netip.Addr]string {
	names := make(map[netip.Addr]string)
	state, err := d.node.ReadFresh(context.Background(), consistency.Local, "")
	if err != nil {
		return names
	}
	for _, p := range state.Producers() {
		if address, err := netip.ParseAddrPort(p.RemoteAddress); err == nil {
			names[address.Addr().Unmap()] = net.JoinHostPort(p.BroadcastAddress, strconv.Itoa(p.HTTPPort))
		}
	}
	return names
}

// channelsOf returns the callback that the channelcheck package uses to read a topic's channels.
// The result is nil if creating channels on nsqds is disabled. The read is linearizable, because a
// stale read could list a deleted channel, which would then be created again.
func (d *Daemon) channelsOf() func(context.Context) (channels func(topic string) []string, err error) {
	if !d.cfg.Nsqds.CreateChannels {
		return nil
	}
	return func(ctx context.Context) (func(string) []string, error) {
		state, err := d.node.ReadFresh(ctx, consistency.Linearizable, "")
		if err != nil {
			return nil, err
		}
		return state.ChannelNames, nil
	}
}
