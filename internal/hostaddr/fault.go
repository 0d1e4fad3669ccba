package hostaddr

import (
	"net/netip"
	"strings"
)

// Fault returns why clients on other machines cannot connect to a host that a server announces, and
// "" if nothing speaks against it. It resolves no name.
func Fault(host string) string {
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	switch {
	case host == "":
		return "it is empty"
	case err == nil && ip.IsUnspecified():
		return "it is no address of a particular machine"
	case IsLoopback(host):
		return "on every other machine it means that machine itself"
	case err != nil && strings.ContainsAny(host, ":/ \t[]@?#,"):
		return "it is no host: give a name or an IP address alone, without scheme, port and path"
	}
	return ""
}
