package hostaddr

import "net/netip"

// Contains reports whether a network has an address, as people mean it. The zone of the address does not count, as in
// fe80::1%eth0. An IPv4 address that is written as IPv6 is the same address, and so is a network.
func Contains(network netip.Prefix, address netip.Addr) bool {
	return Unmap(network).Contains(address.Unmap().WithZone(""))
}

// Unmap returns the IPv4 network that an IPv6 network such as ::ffff:10.0.0.0/104 means, and any
// other network as it is.
func Unmap(network netip.Prefix) netip.Prefix {
	const before = 96 // bits before the IPv4 address
	if network.Addr().Is4In6() && network.Bits() >= before {
		return netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-before)
	}
	return network
}
