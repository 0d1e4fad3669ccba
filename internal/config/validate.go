package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// nsqdDeadline is how long an nsqd waits for an answer before it drops the connection
// (nsqio/nsq, nsqd/lookup_peer.go).
const nsqdDeadline = time.Second

// Validate returns an error with one line for each wrong value and each contradiction between values, or
// nil.
func (c *Config) Validate() error {
	var v violations
	c.validateWords(&v)
	c.validateAddresses(&v)
	c.validateTLS(&v)
	c.ClusterTLS.validate(&v)
	c.validateTiming(&v)
	return errors.Join(v...)
}

var validName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`).MatchString

type violations []error

func (v *violations) add(format string, args ...any) {
	*v = append(*v, fmt.Errorf(format, args...))
}

func (c *Config) validateWords(v *violations) {
	v.oneOf("log-level", c.Log.Level, "debug", "info", "warn", "error", "fatal")
	v.oneOf("log-format", c.Log.Format, "text", "json")
	if !validName(c.Name) {
		v.add("-name: must be 1 to 64 characters of A-Z a-z 0-9 . _ -, not %q", c.Name)
	}
	if c.DataPath == "" {
		v.add("-data-path: must not be empty")
	}
}

func (c *Config) validateTLS(v *violations) {
	v.networks("allow-nsqd", c.Security.AllowNsqd)
	v.networks("proxy-protocol-from", c.Security.ProxyProtocolFrom)
	for _, l := range []struct {
		name  string
		value int
	}{
		{"max-connections", c.Security.MaxConnections},
		{"max-connections-per-address", c.Security.MaxConnectionsPerAddress},
		{"max-watches", c.Security.MaxWatches}, {"max-topics", c.Security.MaxTopics},
		{"max-channels-per-topic", c.Security.MaxChannelsPerTopic},
		{"max-registrations-per-nsqd", c.Security.MaxRegistrationsPerNsqd},
	} {
		if l.value < 0 {
			v.add("-%s: must not be negative", l.name)
		}
	}
	if c.Security.ClientAuth != "" {
		v.oneOf("tls-client-auth-policy", c.Security.ClientAuth, "request", "require", "require-verify")
	}
	v.oneOf("tls-min-version", c.Security.MinVersion, "tls1.0", "tls1.1", "tls1.2", "tls1.3")
	if (c.Security.Cert == "") != (c.Security.Key == "") {
		v.add("-tls-cert and -tls-key: give both, or neither")
	}
	if c.Security.Cert != "" {
		if c.Security.ClientAuth == "require-verify" && c.Security.CA == "" {
			v.add("-tls-client-auth-policy: require-verify needs -tls-root-ca-file")
		}
		return
	}
	for _, o := range []struct{ name, value, preset string }{
		{"tls-root-ca-file", c.Security.CA, ""}, {"tls-client-auth-policy", c.Security.ClientAuth, ""},
		{"tls-required", c.Security.Required, "false"},
	} {
		if o.value != o.preset {
			v.add("-%s: needs -tls-cert and -tls-key", o.name)
		}
	}
}

var validDNSName = regexp.MustCompile(
	`^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*$`).MatchString

func (c ClusterTLS) validate(v *violations) {
	v.oneOf("cluster-tls", string(c.Mode), "off", "prefer", "require")
	if !validDNSName(c.Name) || len(c.Name) > 200 {
		v.add("-cluster-tls-name: must be a DNS name, not %q", c.Name)
	}
	for _, file := range []struct{ name, path string }{{"ca", c.CA}, {"cert", c.Cert}, {"key", c.Key}} {
		switch {
		case c.Mode == api.TLSOff && file.path != "":
			v.add("-cluster-tls-%s: has no effect without -cluster-tls=prefer or require", file.name)
		case c.Mode.Enabled() && file.path == "":
			v.add("-cluster-tls=%s: needs -cluster-tls-%s", c.Mode, file.name)
		}
	}
}

func (v *violations) networks(name string, networks []string) {
	for _, network := range networks {
		if _, err := netip.ParsePrefix(network); err != nil {
			v.add("-%s: must be networks like 10.0.0.0/8 or 10.1.2.3/32, not %q", name, network)
		}
	}
}

func (v *violations) oneOf(name, value string, allowed ...string) {
	if !slices.Contains(allowed, value) {
		v.add("-%s: must be one of %s, not %q", name, strings.Join(allowed, ", "), value)
	}
}

func (c *Config) validateAddresses(v *violations) {
	v.listen("tcp-address", c.TCPAddress, "4160")
	v.listen("http-address", c.HTTPAddress, "4161")
	v.listen("cluster-address", c.ClusterAddress, "4162")
	v.listen("gossip-address", c.GossipAddress, "4163")
	v.clash("tcp-address", c.TCPAddress, "http-address", c.HTTPAddress)
	v.clash("cluster-address", c.ClusterAddress, "gossip-address", c.GossipAddress)
	if c.BroadcastAddress == "" {
		v.add("-broadcast-address: must not be empty")
	} else if host, port := split(c.BroadcastAddress); port != "" || host != strings.Trim(c.BroadcastAddress, "[]") ||
		!validHost(host) {
		v.add("-broadcast-address: must be a host alone, not %q%s", c.BroadcastAddress, write(host))
	}
	if c.ClusterAdvertiseAddress != c.BroadcastAddress {
		v.reach("cluster-advertise-address", c.ClusterAdvertiseAddress)
	}
	if c.GossipAdvertiseAddress != c.BroadcastAddress {
		v.reach("gossip-advertise-address", c.GossipAdvertiseAddress)
	}
	for _, address := range c.Join {
		v.reach("join", address)
	}
}

// listen adds a violation unless the address is host:port. An empty host is every interface, port 0 a free
// port.
func (v *violations) listen(name, address, usual string) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || !validPort(port) || strings.ContainsAny(host, " \t/") {
		host, port = split(address)
		v.add("-%s: must be host:port, not %q%s",
			name, address, write(net.JoinHostPort(cmp.Or(host, "0.0.0.0"), cmp.Or(port, usual))))
	}
}

// reach adds a violation unless the address is host or host:port.
func (v *violations) reach(name, address string) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = strings.TrimSuffix(strings.TrimPrefix(address, "["), "]"), "0"
	}
	if validHost(host) && validPort(port) {
		return
	}
	host, port = split(address)
	if port != "" {
		host = net.JoinHostPort(host, port)
	}
	v.add("-%s: must be host or host:port, not %q%s", name, address, write(host))
}

// split returns the host and the port of an address or a URL, as far as it has them.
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

// write returns the advice to write an address, or "" if it is none.
func write(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = address, "0"
	}
	if !validHost(host) || !validPort(port) {
		return ""
	}
	return ": write " + address
}

func validHost(host string) bool {
	if strings.Contains(host, ":") {
		_, err := netip.ParseAddr(host)
		return err == nil
	}
	return host != "" && !strings.ContainsAny(host, " \t/[]")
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

// clash adds a violation for two listeners on one port that cannot both be opened.
func (v *violations) clash(name, address, otherName, other string) {
	host, port, err := net.SplitHostPort(address)
	otherHost, otherPort, otherErr := net.SplitHostPort(other)
	if err != nil || otherErr != nil || port != otherPort || port == "0" {
		return
	}
	if host == otherHost || everyInterface(host) || everyInterface(otherHost) {
		v.add("-%s and -%s: both are %s", name, otherName, otherPort)
	}
}

func everyInterface(host string) bool { return host == "" || host == "0.0.0.0" || host == "::" }

func (c *Config) validateTiming(v *violations) {
	if c.InactiveTimeout <= 0 {
		v.add("-inactive-producer-timeout: must be above 0, not %v", c.InactiveTimeout)
	}
	if c.TombstoneLifetime < 0 {
		v.add("-tombstone-lifetime: must not be negative, not %v", c.TombstoneLifetime)
	}
	if c.RegisterWindow < 0 {
		v.add("-register-window: must not be negative, not %d", c.RegisterWindow)
	}
	if _, err := consistency.Parse(c.Reads.Consistency); err != nil {
		v.add("-read-consistency: %v", err)
	}
	v.oneOf("without-quorum", string(c.Reads.WithoutQuorum), "serve", "overlay")
	if c.BootstrapExpect < 0 {
		v.add("-bootstrap-expect: must not be negative, not %d", c.BootstrapExpect)
	}
	if c.CommitTimeout <= 0 || c.CommitTimeout >= nsqdDeadline {
		v.add("-commit-timeout: must be above 0 and below the %v that nsqd waits, not %v",
			nsqdDeadline, c.CommitTimeout)
	}
	if c.RaftTimeout < 50*time.Millisecond || c.RaftTimeout > 10*time.Second {
		v.add("-raft-timeout: must be from 50ms to 10s, not %v", c.RaftTimeout)
	}
	if c.DeadAfter != 0 && c.DeadAfter <= c.RaftTimeout {
		v.add("-dead-after: must be above -raft-timeout (%v), not %v", c.RaftTimeout, c.DeadAfter)
	}
	switch {
	case c.IsolationTimeout <= 0:
		v.add("-isolation-timeout: must be above 0, not %v", c.IsolationTimeout)
	case c.IsolationTimeout <= c.RaftTimeout:
		v.add("-isolation-timeout: must be above -raft-timeout (%v), not %v", c.RaftTimeout, c.IsolationTimeout)
	case c.IsolationTimeout >= c.ReplicaGrace:
		v.add("-isolation-timeout: must be below -replica-grace (%v), not %v", c.ReplicaGrace, c.IsolationTimeout)
	}
}
