package hostaddr

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/host"
)

const (
	// resolveWait is how long anything waits for name servers. A start then uses the addresses that it knows.
	resolveWait = 2 * time.Second
	// standaloneResolveWait applies to a replica that names no others, which must start within a second.
	standaloneResolveWait = 400 * time.Millisecond
	// unusedIPv4 and unusedIPv6 are reserved for documentation (RFC 5737, RFC 3849). A UDP socket that is connected to
	// them has the local address of the default route. Nothing is sent.
	unusedIPv4, unusedIPv6 = "192.0.2.1:9", "[2001:db8::1]:9"
)

// AddressFacts holds the addresses of this machine from which Choose chooses.
type AddressFacts struct {
	ToOthers []netip.Addr // this machine's address on the way to each other replica, in the order of -join
	OneHost  bool         // every address of -join is written as a loopback address
	Joined   bool         // an address of -join is one of this machine, and no loopback address
	Hostname []netip.Addr // addresses of the hostname, as resolved on this machine
	Outer    []netip.Addr // those of Hostname that this machine does not have, because a NAT translates them
	Routed   []netip.Addr // this machine's address on the default route, then its other addresses
	Gateway  bool         // this machine has a default route
}

// Choose returns the first address that other machines can reach. It returns a loopback address if all replicas are on
// one machine, or if there is no other address.
func (f AddressFacts) Choose() netip.Addr {
	if f.Translated() {
		return f.Outer[0]
	}
	if i := slices.IndexFunc(f.ToOthers, Reachable); i >= 0 {
		return f.ToOthers[i]
	}
	if !f.OneHost {
		for _, ip := range append(slices.Clip(f.Hostname), f.Routed...) {
			if Reachable(ip) {
				return ip
			}
		}
	}
	if len(f.ToOthers) > 0 && f.ToOthers[0].Is6() {
		return netip.IPv6Loopback()
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

// Translated reports whether other machines reach this one at an address that it does not have.
// Then they should be told the hostname, which leads to that address.
func (f AddressFacts) Translated() bool { return len(f.Outer) > 0 && !f.OneHost && !f.Joined }

// Reachable reports whether other machines can reach this one at such an address.
func Reachable(ip netip.Addr) bool { return ip.IsGlobalUnicast() }

// GatherFacts returns the addresses of this machine at which a listener on bind (host:port) can be
// reached. seeds are the addresses of -join. lookUp returns the addresses of the hostname, as LookUp
// does. GatherFacts may wait for DNS, for resolveWait at most.
//
// Go listens on both IPv4 and IPv6 when it is given 0.0.0.0. That address stands for a preference:
// IPv6 is used only if it is better connected.
func GatherFacts(h host.Host, seeds []string, bind string,
	lookUp func(context.Context, string) []netip.Addr) AddressFacts {
	limit := resolveWait
	if len(seeds) == 0 {
		limit = standaloneResolveWait
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	ip, err := netip.ParseAddr(HostOf(bind))
	switch {
	case err != nil || !ip.Is4():
		return gatherFacts(ctx, h, seeds, "udp", lookUp)
	case !ip.IsUnspecified():
		return gatherFacts(ctx, h, seeds, "udp4", lookUp)
	}
	ipv6 := make(chan AddressFacts, 1)
	go func() { ipv6 <- gatherFacts(ctx, h, seeds, "udp6", lookUp) }()
	ipv4 := gatherFacts(ctx, h, seeds, "udp4", lookUp)
	if ipv4.OneHost || slices.ContainsFunc(ipv4.ToOthers, Reachable) {
		cancel() // IPv6 cannot be better, so do not wait for DNS.
	}
	return preferIPv4(ipv4, <-ipv6)
}

// preferIPv4 returns the facts about IPv4 unless those about IPv6 are strictly better. An IPv6-only
// host often has an IPv4 address that leads nowhere, such as that of a container bridge.
func preferIPv4(ipv4, ipv6 AddressFacts) AddressFacts {
	if ipv6.connectivity() > ipv4.connectivity() {
		return ipv6
	}
	return ipv4
}

// connectivity ranks the evidence that other replicas can reach the address that Choose returns.
func (f AddressFacts) connectivity() int {
	switch {
	case slices.ContainsFunc(f.ToOthers, Reachable):
		return 3
	case f.Gateway:
		return 2
	case Reachable(f.Choose()):
		return 1
	}
	return 0
}

// gatherFacts is GatherFacts for one network: "udp4", "udp6", or "udp" for both.
func gatherFacts(ctx context.Context, h host.Host, seeds []string, family string,
	lookUp func(context.Context, string) []netip.Addr) AddressFacts {
	f := AddressFacts{OneHost: len(seeds) > 0}
	naming, enough := context.WithCancel(ctx)
	defer enough()
	named := make(chan []netip.Addr, 1)
	go func() { named <- ofFamily(family, lookUp(naming, h.Hostname())) }()
	from, to := make([]netip.Addr, len(seeds)), make([]netip.Addr, len(seeds))
	var wg sync.WaitGroup
	for i, seed := range seeds {
		f.OneHost = f.OneHost && IsLoopback(seed)
		wg.Go(func() { from[i], to[i] = route(ctx, h, family, seed) })
	}
	wg.Wait()
	for i := range seeds {
		f.Joined = f.Joined || from[i] == to[i] && Reachable(to[i])
	}
	f.ToOthers = slices.DeleteFunc(from, func(ip netip.Addr) bool { return !ip.IsValid() })
	if f.OneHost || f.Joined {
		enough() // the hostname does not matter
	}
	f.Hostname = <-named
	for _, ip := range f.Hostname {
		if Reachable(ip) && !IsOwn(h, ip) {
			f.Outer = append(f.Outer, ip)
		}
	}
	if f.OneHost || slices.ContainsFunc(f.ToOthers, Reachable) {
		return f
	}
	for _, unused := range []string{unusedIPv4, unusedIPv6} {
		f.Routed = append(f.Routed, SourceFor(context.WithoutCancel(ctx), h, family, unused))
	}
	f.Gateway = slices.ContainsFunc(f.Routed, Reachable)
	all, _ := h.InterfaceAddrs() // a service manager may forbid that
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			f.Routed = append(f.Routed, prefix.Addr())
		}
	}
	f.Routed = ofFamily(family, f.Routed)
	return f
}

// IsOwn reports whether an IP address is one of this machine's. It asks no name server.
func IsOwn(h host.Host, ip netip.Addr) bool {
	return ip.Unmap().IsLoopback() || SourceFor(context.Background(), h, "udp", netip.AddrPortFrom(ip, 9).String()) == ip
}

// SourceFor returns the local address of a connection to another machine, or the zero address if there is no route. It
// sends nothing but requests to name servers, and blocks for them until the context ends.
func SourceFor(ctx context.Context, h host.Host, family, address string) netip.Addr {
	from, _ := route(ctx, h, family, address)
	return from
}

// route returns the local address and the remote one of such a connection.
func route(ctx context.Context, h host.Host, family, address string) (from, to netip.Addr) {
	c, err := h.DialContext(ctx, family, address)
	if err != nil {
		return from, to
	}
	defer func() { _ = c.Close() }()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(),
		c.RemoteAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// ofFamily returns the addresses that belong to a network. It does not change all.
func ofFamily(family string, all []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(all), func(ip netip.Addr) bool {
		return (family == "udp4" && !ip.Is4()) || (family == "udp6" && !ip.Is6())
	})
}

// LookUp returns the IP addresses of a host. It returns none if name servers have not answered when
// the context ends, or after resolveWait.
func LookUp(ctx context.Context, h host.Host, name string) []netip.Addr {
	if name == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resolveWait)
	defer cancel()
	ips, _ := Resolve(ctx, h, name)
	return ips
}

// Resolve is like LookUp, but waits for as long as ctx allows and returns the resolver's error.
func Resolve(ctx context.Context, h host.Host, name string) ([]netip.Addr, error) {
	ips, err := h.LookupNetIP(ctx, "ip", strings.Trim(name, "[]"))
	for i := range ips {
		ips[i] = ips[i].Unmap()
	}
	return ips, err
}

// IsLiteral reports whether the host is an IP address, not a name.
func IsLiteral(host string) bool {
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil
}

// IsLoopback reports whether an address is written as a loopback address or as localhost. It does not resolve other
// names, because they may mean another machine elsewhere.
func IsLoopback(address string) bool {
	host := HostOf(address)
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback() || strings.EqualFold(strings.TrimSuffix(host, "."), "localhost")
}

// IsUnspecified reports whether an address, with or without a port, is one such as 0.0.0.0, which names no machine.
func IsUnspecified(address string) bool {
	ip, err := netip.ParseAddr(HostOf(address))
	return err == nil && ip.Unmap().IsUnspecified()
}

// HostOf returns the host of an address with or without a port.
func HostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}
	return strings.Trim(host, "[]")
}
