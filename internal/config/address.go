package config

import (
	"net"
	"strconv"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// split leniently extracts the host and the port from an address or a URL. Either may be empty.
func split(address string) (host, port string) {
	if _, rest, isURL := strings.Cut(address, "://"); isURL {
		address, _, _ = strings.Cut(rest, "/")
	}
	if host, port, err := net.SplitHostPort(address); err == nil {
		return host, port
	}
	if _, err := strconv.Atoi(address); err == nil {
		return "", address
	}
	return strings.Trim(address, "[]"), ""
}

// suggestAddress returns a suffix for an error message. The suffix suggests the given address as a
// correction, and is "" if that address is invalid too.
func suggestAddress(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = address, "0"
	}
	if !hostaddr.IsValidHost(host) || !validPort(port) {
		return ""
	}
	return ": write " + address
}

// validPort accepts numbers and the service names that net.Listen accepts.
func validPort(port string) bool {
	if n, err := strconv.Atoi(port); err == nil {
		return n >= 0 && n <= 65535
	}
	if port == "" {
		return false
	}
	_, err := net.LookupPort("tcp", port)
	return err == nil
}
