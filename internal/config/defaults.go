package config

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
)

// Default returns the Config for an empty command line on a machine with the given hostname.
func Default(hostname string) Config {
	c := defaults(hostname)
	c.complete(nil)
	return c
}

// defaults returns the presets of the options table and the defaults that are derived from the
// hostname. Defaults that depend on other settings are added later, by Config.complete.
func defaults(hostname string) Config {
	var c Config
	for _, o := range options() {
		if o.preset != "" {
			_ = o.field.set(&c, o.preset) // TestOptionsAreWellFormed checks that every preset parses.
		}
	}
	c.Name = nameFor(hostname)
	if hostOnly(hostname) == nil {
		c.BroadcastAddress = hostname
	}
	return c
}

var notInNames = regexp.MustCompile(`[^A-Za-z0-9._]+`)

// nameFor returns a valid replica name for a machine. If that takes a change to the hostname, a checksum
// keeps the names of different machines apart.
func nameFor(hostname string) string {
	if replicaName(hostname) == nil {
		return hostname
	}
	const longest = 64 - len("-01234567")
	name := cmp.Or(strings.Trim(notInNames.ReplaceAllString(hostname, "-"), "-."), "replica")
	return fmt.Sprintf("%.*s-%08x", longest, name, crc32.ChecksumIEEE([]byte(hostname)))
}

// complete fills in the defaults that depend on other settings.
func (c *Config) complete(given given) {
	c.given = given
	if c.ClusterAdvertiseAddress == "" {
		c.ClusterAdvertiseAddress = c.BroadcastAddress
		delete(given, "cluster-advertise-address")
	}
	if c.GossipAdvertiseAddress == "" {
		c.GossipAdvertiseAddress = c.BroadcastAddress
		delete(given, "gossip-advertise-address")
	}
	if !given.Given("isolation-timeout") && c.IsolationTimeout >= c.ReplicaGrace && c.ReplicaGrace/2 > c.RaftTimeout {
		c.IsolationTimeout = c.ReplicaGrace / 2
	}
	if !given.Given("bootstrap-expect") && len(c.Join) == 0 {
		c.BootstrapExpect = 1
	}
}
