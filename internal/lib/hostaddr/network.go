package hostaddr

import (
	"fmt"
	"net/netip"
)

// ParseNetwork parses a network in CIDR notation. It rejects one such as 10.0.0.5/8, which is how tools print
// one host's address, but would match the whole subnet. The error reads on from the name of a setting.
func ParseNetwork(text string) (netip.Prefix, error) {
	network, err := netip.ParsePrefix(text)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("must be in CIDR notation, such as 10.0.0.0/8 or 10.1.2.3/32, not %q", text)
	}
	if host := network.Addr(); network != network.Masked() {
		return netip.Prefix{}, fmt.Errorf("%s is ambiguous: write %s for one host, or %s for the whole subnet",
			text, netip.PrefixFrom(host, host.BitLen()), network.Masked())
	}
	return network, nil
}

// Contains reports whether network contains address. Unlike netip.Prefix.Contains, it ignores the
// zone (as in fe80::1%eth0), and treats IPv4-mapped addresses and networks as IPv4.
func Contains(network netip.Prefix, address netip.Addr) bool {
	return Unmap(network).Contains(address.Unmap().WithZone(""))
}

// Unmap converts an IPv4-mapped network such as ::ffff:10.0.0.0/104 to IPv4, and returns any other
// network unchanged.
func Unmap(network netip.Prefix) netip.Prefix {
	// This many bits precede the IPv4 address.
	const before = 96
	if network.Addr().Is4In6() && network.Bits() >= before {
		return netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-before)
	}
	return network
}
