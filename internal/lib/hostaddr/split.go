package hostaddr

import (
	"net"
	"net/netip"
	"strings"
)

// SplitName splits host:port, and returns empty strings if the host is an IP address.
func SplitName(address string) (host, port string) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || IsLiteral(host) {
		return "", ""
	}
	return host, port
}

// WithPort joins each IP address with the port.
func WithPort(ips []netip.Addr, port string) (addresses []string) {
	for _, ip := range ips {
		addresses = append(addresses, net.JoinHostPort(ip.String(), port))
	}
	return addresses
}

// IsValidHost reports whether text can be a hostname, or an IP address without brackets.
func IsValidHost(text string) bool {
	if strings.Contains(text, ":") {
		_, err := netip.ParseAddr(text)
		return err == nil
	}
	return text != "" && !strings.ContainsAny(text, " \t/[]")
}
