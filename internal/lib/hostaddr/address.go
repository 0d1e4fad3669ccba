package hostaddr

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

const (
	// resolveWait bounds every wait for DNS. After that, startup continues with the cached
	// addresses.
	resolveWait = 2 * time.Second
	// standaloneResolveWait replaces resolveWait for a replica without -join, which must start
	// within a second.
	standaloneResolveWait = 400 * time.Millisecond
	// unusedIPv4 and unusedIPv6 are reserved for documentation (RFC 5737, RFC 3849). Connecting a
	// UDP socket to them reveals the local address of the default route, without sending a packet.
	unusedIPv4, unusedIPv6 = "192.0.2.1:9", "[2001:db8::1]:9"
)

// AddressFacts holds the candidates for this machine's advertised address.
type AddressFacts struct {
	// ToOthers holds the source address of the route to each -join address, in order.
	ToOthers []netip.Addr
	// OneHost is set if every -join address is written as a loopback address.
	OneHost bool
	// Joined is set if -join lists one of this machine's own non-loopback addresses.
	Joined bool
	// Hostname holds the addresses to which this machine resolves its own hostname.
	Hostname []netip.Addr
	// Outer holds the addresses in Hostname that this machine does not send from: the outer address
	// of a NAT, or a secondary address.
	Outer []netip.Addr
	// Routed holds the source address of the default route, followed by the other interface
	// addresses.
	Routed []netip.Addr
	// Gateway is set if this machine has a default route.
	Gateway bool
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

// Translated reports whether this machine appears to be behind a NAT. In that case it should
// advertise its hostname, which resolves to the outer address.
func (f AddressFacts) Translated() bool { return len(f.Outer) > 0 && !f.OneHost && !f.Joined }

// Reachable reports whether ip is a kind of address that other machines can connect to.
func Reachable(ip netip.Addr) bool { return ip.IsGlobalUnicast() }

// GatherFacts collects the addresses at which a listener on the given bind address (host:port) can
// be reached. The seeds are the -join addresses, and the lookUp callback resolves the hostname as
// the LookUp function does. GatherFacts waits for DNS for resolveWait, or until ctx is canceled.
//
// Go listens on both IPv4 and IPv6 when it is given 0.0.0.0, so that bind address only expresses a
// preference for IPv4. IPv6 is still used if it has better connectivity.
func GatherFacts(ctx context.Context, h host.Host, seeds []string, bind string,
	lookUp func(context.Context, string) []netip.Addr) AddressFacts {
	limit := resolveWait
	if len(seeds) == 0 {
		limit = standaloneResolveWait
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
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

// preferIPv4 returns the IPv4 facts unless IPv6 has strictly better connectivity. An IPv6-only host
// often has an IPv4 address that other machines cannot reach, for example on a container bridge.
func preferIPv4(ipv4, ipv6 AddressFacts) AddressFacts {
	if ipv6.connectivity() > ipv4.connectivity() {
		return ipv6
	}
	return ipv4
}

// connectivity returns a score from 0 to 3. The higher it is, the more likely other replicas can
// reach the address that Choose returns.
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
		wg.Go(func() { from[i], to[i], _ = route(ctx, h, family, seed) })
	}
	wg.Wait()
	for i := range seeds {
		f.Joined = f.Joined || from[i] == to[i] && Reachable(to[i])
	}
	f.ToOthers = slices.DeleteFunc(from, func(ip netip.Addr) bool { return !ip.IsValid() })
	if f.OneHost || f.Joined {
		// Cancel the hostname lookup, because its result is not needed.
		enough()
	}
	f.Hostname = <-named
	for _, ip := range f.Hostname {
		if primary, _ := isPrimary(h, ip); !primary && Reachable(ip) {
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
	// Ignore the error, because a service manager's sandbox may forbid listing the interfaces.
	all, _ := h.InterfaceAddrs()
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			f.Routed = append(f.Routed, prefix.Addr())
		}
	}
	f.Routed = ofFamily(family, f.Routed)
	return f
}

// IsOwn reports whether ip is known to be an address of this machine. It does not use DNS.
func IsOwn(h host.Host, ip netip.Addr) bool {
	own, _ := owns(h, ip)
	return own
}

// IsForeign reports whether ip is known not to be an address of this machine. Both IsOwn and IsForeign
// are false if the system has no socket to spare for the check.
func IsForeign(h host.Host, ip netip.Addr) bool {
	own, err := owns(h, ip)
	return !own && !platform.IsShortage(err)
}

func owns(h host.Host, ip netip.Addr) (bool, error) {
	if ip.Unmap().IsLoopback() {
		return true, nil
	}
	primary, err := isPrimary(h, ip)
	if primary || platform.IsShortage(err) {
		return primary, err
	}
	return isSecondary(h, ip)
}

// isPrimary reports whether a connection to ip would also come from ip.
func isPrimary(h host.Host, ip netip.Addr) (bool, error) {
	from, _, err := route(context.Background(), h, "udp", netip.AddrPortFrom(ip, 9).String())
	return from == ip, err
}

// isSecondary reports whether this machine can send a packet from an IPv4 address to itself. Linux never
// picks the second address in a subnet as a source. Listing the interfaces would find it, but the systemd
// unit forbids that, and binding proves nothing if ip_nonlocal_bind is set.
func isSecondary(h host.Host, ip netip.Addr) (bool, error) {
	if !ip.Is4() || !Reachable(ip) {
		return false, nil
	}
	c, err := h.ListenPacket("udp4", netip.AddrPortFrom(ip, 0).String())
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()
	_, err = c.WriteTo([]byte{0}, c.LocalAddr())
	return err == nil, err
}

// IsElsewhere reports whether any of the addresses, with or without a port, may belong to another
// machine. It waits at most resolveWait for DNS.
func IsElsewhere(h host.Host, addresses []string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), resolveWait)
	defer cancel()
	return slices.ContainsFunc(addresses, func(address string) bool {
		if IsLoopback(address) {
			return false
		}
		ips := LookUp(ctx, h, HostOf(address))
		return len(ips) == 0 || slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !IsOwn(h, ip) })
	})
}

// SourceFor returns the local address that a connection to address would use, or the zero address
// if there is no route. SourceFor sends no packets other than DNS queries, and waits for DNS until
// ctx is canceled.
func SourceFor(ctx context.Context, h host.Host, family, address string) netip.Addr {
	from, _, _ := route(ctx, h, family, address)
	return from
}

// route returns the local and remote addresses that a connection to address would have.
func route(ctx context.Context, h host.Host, family, address string) (from, to netip.Addr, err error) {
	c, err := h.DialContext(ctx, family, address)
	if err != nil {
		return from, to, err
	}
	defer func() { _ = c.Close() }()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(),
		c.RemoteAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}

// ofFamily returns the addresses that belong to the family. It does not modify its argument.
func ofFamily(family string, all []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(all), func(ip netip.Addr) bool {
		return (family == "udp4" && !ip.Is4()) || (family == "udp6" && !ip.Is6())
	})
}

// LookUp returns the IP addresses of a host. The result is empty if resolveWait passes or ctx is
// canceled before DNS responds.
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

// IsLoopback reports whether an address is written as a loopback address or as localhost. It does
// not resolve other names, because they may resolve differently on other machines.
func IsLoopback(address string) bool {
	host := HostOf(address)
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback() || strings.EqualFold(strings.TrimSuffix(host, "."), "localhost")
}

// IsUnspecified reports whether an address, with or without a port, is a wildcard such as 0.0.0.0.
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

// PortOf returns the port of an address, or "" if it has none.
func PortOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
