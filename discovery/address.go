package discovery

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"
)

// parseAddress converts an address to an endpoint. If secure is true, the default scheme is https.
func parseAddress(address string, secure bool) (endpoint, error) {
	hasScheme := strings.Contains(address, "://")
	if !hasScheme {
		if ip, err := netip.ParseAddr(address); err == nil && ip.Is6() {
			address = "[" + address + "]"
		}
		scheme := "http://"
		if secure {
			scheme = "https://"
		}
		address = scheme + address
	}
	u, err := url.Parse(address)
	if err != nil && address == withoutSecrets(address) { // The error quotes the address.
		return endpoint{}, fmt.Errorf("address: %w", err)
	}
	isValid := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" &&
		u.RawQuery == "" && u.Fragment == "" && !strings.Contains(u.Path, "@")
	if !isValid {
		expected := "a form such as http://host:4161, without a query"
		if strings.Contains(address, "@") {
			expected += ", and a user name and password that are percent-encoded"
		}
		return endpoint{}, fmt.Errorf("address %q is invalid; expected %s", withoutSecrets(address), expected)
	}
	e := endpoint{base: strings.TrimSuffix(u.String(), "/")}
	switch {
	case !hasScheme && u.Port() == "":
		u.Host = net.JoinHostPort(u.Hostname(), defaultPort)
		e.candidates = candidates{preferred: strings.TrimSuffix(u.String(), "/"), fallback: e.base}
	case strings.HasSuffix(strings.TrimSuffix(u.EscapedPath(), "/"), "/lookup"):
		e.candidates = candidates{preferred: e.base, fallback: strings.TrimSuffix(e.base, "/lookup"), sameServer: true}
	}
	return e, nil
}

// withoutSecrets returns an address without its user name, password and query, any of which can hold a
// token. The address must have a scheme, but need not be valid.
func withoutSecrets(address string) string {
	scheme, rest, _ := strings.Cut(address, "://")
	rest = rest[strings.LastIndex(rest, "@")+1:]
	if end := strings.IndexAny(rest, "?#"); end >= 0 {
		rest = rest[:end+1] + "…"
	}
	return scheme + "://" + rest
}

// name returns the endpoint's URL for the log.
func (e endpoint) name() string { return withoutSecrets(e.base) }
