package daemon

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// uncoveredAddress returns the broadcast address if nsqds are redirected to HTTPS there and the
// certificate does not cover it, and "" otherwise. At a loopback address, nsqds reach a sidecar instead.
func (d *Daemon) uncoveredAddress() string {
	if d.certs == nil || d.cfg.Security.Required == "false" || d.cfg.Security.ExemptsNsqd() {
		return ""
	}
	address := d.broadcast()
	if hostaddr.IsLoopback(address) || d.certs.Leaf().VerifyHostname(address) == nil {
		return ""
	}
	return address
}

// deniedNsqdTest returns the callback for channelcheck.Config.IsDenied. The result is nil without an auth
// file, and if the settings show that nsqds connect through proxies.
func (d *Daemon) deniedNsqdTest() func(context.Context, netip.Addr) bool {
	s := d.cfg.Security
	if d.auth == nil || len(s.ProxyProtocolFrom) > 0 || s.RejectsPlainNsqds() {
		return nil
	}
	mayRead := func(address netip.Addr) bool {
		caller, err := d.auth.Identify(auth.Credentials{Address: address}, time.Now())
		return err == nil && caller.May(auth.Read) == nil
	}
	broadcast := d.broadcast()
	return func(ctx context.Context, from netip.Addr) bool {
		switch {
		case mayRead(from):
			return false
		case from.IsLoopback():
			// An nsqd on this machine sends its requests to the broadcast address, and so from that address.
			return !slices.ContainsFunc(hostaddr.LookUp(ctx, d.host, broadcast), mayRead)
		}
		return !hostaddr.IsLoopback(broadcast) // Otherwise its requests go through a sidecar.
	}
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
