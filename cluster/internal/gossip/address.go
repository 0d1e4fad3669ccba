package gossip

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// WithPorts returns the given addresses, with DefaultPort added to each address that has no port.
func WithPorts(join []string) []string {
	var out []string
	for _, a := range join {
		if _, _, err := net.SplitHostPort(a); err != nil {
			a = net.JoinHostPort(strings.Trim(a, "[]"), strconv.Itoa(DefaultPort))
		}
		out = append(out, a)
	}
	return out
}

// JoinPortHint returns advice that must precede the advice to rename one of two replicas, given their
// gossip addresses. If they share a machine, they may be meant for different clusters, which a new name
// would merge. Otherwise the result is "".
func JoinPortHint(a, b string) string {
	if a == b || hostaddr.HostOf(a) != hostaddr.HostOf(b) {
		return ""
	}
	return fmt.Sprintf("both have the same IP address, so if they belong in different clusters, check the ports "+
		"in -join or lookupctl join (the default is %d); otherwise ", DefaultPort)
}

// bind sets mc's bind and advertise addresses. It resolves host names, because memberlist takes
// only IP addresses.
func bind(mc *memberlist.Config, cfg Config) error {
	host, port, err := SplitHostPort(cfg.Bind)
	if err != nil {
		return fmt.Errorf("gossip address: %w", err)
	}
	mc.BindAddr = ""
	mc.BindPort = port
	mc.AdvertisePort = port
	// memberlist would silently listen on all interfaces if it were given a name.
	if host != "" {
		ips := hostaddr.LookUp(context.Background(), cfg.Host, host)
		if len(ips) == 0 {
			return fmt.Errorf("gossip address %s does not resolve", host)
		}
		mc.BindAddr = ips[0].String()
	}
	host = cfg.Advertise
	if h, p, err := SplitHostPort(cfg.Advertise); err == nil {
		host = h
		mc.AdvertisePort = p
	}
	ips := hostaddr.LookUp(context.Background(), cfg.Host, host)
	if len(ips) == 0 {
		return fmt.Errorf("gossip advertise address %s does not resolve: set -gossip-advertise-address",
			host)
	}
	mc.AdvertiseAddr = ips[0].String()
	return nil
}

// SplitHostPort splits host:port, and returns an error unless the port is a number.
func SplitHostPort(address string) (host string, port int, err error) {
	host, p, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	port, err = strconv.Atoi(p)
	return host, port, err
}

// JoinHostPort returns host:port, or "" if port is 0.
func JoinHostPort(host string, port int) string {
	if port == 0 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}
