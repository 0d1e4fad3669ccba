package ctl

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

// parseReplicaAddrs is like parseAddrs, but a single URL without a port stays without one, because
// it may be a proxy's. In a list, a web server on a stopped replica's machine would end the failover.
func parseReplicaAddrs(lists []string, scheme string) ([]string, error) {
	bases, err := parseAddrs(lists, scheme)
	u, notURL := url.Parse(strings.Trim(strings.Join(lists, ","), ", "))
	if len(bases) == 1 && notURL == nil && u.Host != "" && u.Port() == "" && strings.Trim(u.Path, "/") == "" {
		bases[0] = strings.TrimSuffix(bases[0], ":"+client.DefaultPort)
	}
	return bases, err
}

// parseAddrs converts comma-separated lists of addresses to distinct base URLs without a trailing
// slash. defaultScheme applies to addresses that have no scheme. The port is 4161 unless the
// address has a port, or is a URL with a path.
func parseAddrs(lists []string, defaultScheme string) ([]string, error) {
	var bases []string
	for _, list := range lists {
		for addr := range strings.SplitSeq(list, ",") {
			if addr = strings.TrimSpace(addr); addr == "" {
				continue
			}
			base, err := parseAddr(addr, defaultScheme)
			if err != nil {
				return nil, err
			}
			if !slices.Contains(bases, base) {
				bases = append(bases, base)
			}
		}
	}
	if len(bases) == 0 {
		return nil, usagef("missing address; expected one such as %s", defaultAddr)
	}
	return bases, nil
}

// zoneMark is the escaped percent sign that precedes an IPv6 zone in a URL.
const zoneMark = "%25"

func parseAddr(addr, preset string) (string, error) {
	bad := usagef("%q is not a valid address; expected one such as lookup1, lookup1:4161 or http://lookup1:4161", addr)
	scheme, rest, found := strings.Cut(addr, "://")
	if !found {
		scheme, rest = preset, addr
		if strings.HasPrefix(addr, ":") {
			rest = "127.0.0.1" + addr
		}
		if ip, err := netip.ParseAddr(addr); err == nil && ip.Is6() {
			rest = "[" + addr + "]"
		}
	}
	// Replicas advertise link-local addresses with an unescaped zone, as in fe80::1%eth0.
	if host, _, _ := strings.Cut(rest, "/"); !strings.Contains(host, zoneMark) {
		rest = strings.Replace(host, "%", zoneMark, 1) + rest[len(host):]
	}
	u, err := url.Parse(scheme + "://" + rest)
	if err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" || u.Opaque != "" {
		return "", bad
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return "", usagef("%q: the scheme must be http or https", addr)
	}
	port := cmp.Or(u.Port(), client.DefaultPort)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", bad
	}
	authority := strings.Replace(net.JoinHostPort(u.Hostname(), port), "%", zoneMark, 1)
	path := strings.TrimRight(u.EscapedPath(), "/")
	if found && path != "" && u.Port() == "" {
		authority = strings.TrimSuffix(authority, ":"+port)
	}
	return u.Scheme + "://" + authority + path, nil
}

// schemeOf returns the scheme of a base URL.
func schemeOf(base string) string {
	scheme, _, _ := strings.Cut(base, "://")
	return scheme
}
