package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// Link is the connection from one voter to another, as measured by the voter named in the From
// field.
type Link struct {
	// From and To are replica names.
	From, To  string
	RoundTrip time.Duration
	// Timeout is the -raft-timeout of the measuring replica.
	Timeout time.Duration
	// Needed is the -raft-timeout that this round trip requires, or zero if any timeout is long
	// enough.
	Needed time.Duration
}

// checkPartitions reports pairs of live replicas that cannot connect in one or both directions.
func (c *checker) checkPartitions() {
	for i, a := range c.members {
		for _, b := range c.members[i+1:] {
			if !a.Alive || !b.Alive || c.explained[a.ID] || c.explained[b.ID] {
				continue
			}
			forward := c.Reports[a.ID].ConnectFailures[b.ID] == diag.Partition
			backward := c.Reports[b.ID].ConnectFailures[a.ID] == diag.Partition
			var details string
			switch {
			case forward && backward:
				details = fmt.Sprintf("%s and %s cannot reach each other", a.Name, b.Name)
			case forward:
				details = fmt.Sprintf("%s cannot reach %s", a.Name, b.Name)
			case backward:
				details = fmt.Sprintf("%s cannot reach %s", b.Name, a.Name)
			default:
				continue
			}
			c.add(api.Finding{
				Kind:  diag.Partition,
				Where: []string{a.Name, b.Name},
				What:  "network partition between " + diag.Replica + ": " + details,
				Why:   c.impact(),
				// A TLS handshake needs full-size packets, so an MTU black hole looks like a partition.
				Do: fmt.Sprintf("check the firewall, the routes and the MTU between %s and %s; "+
					"to list the firewall rules, run this on both machines: `sudo nft list ruleset`", a.Name, b.Name),
			})
		}
	}
	// If the partition cuts a replica off from the leader, do not also report that replica as not
	// ready.
	for id, r := range c.Reports {
		for _, reason := range r.ConnectFailures {
			if reason == diag.Partition && r.Fault != "" {
				c.explained[id] = true
			}
		}
	}
}

// checkDNS reports replicas whose DNS queries get no response.
func (c *checker) checkDNS() {
	var names []string
	for _, m := range c.Status.Members {
		if c.Reports[m.ID].SilentFor > 0 {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	c.add(api.Finding{
		Kind:  diag.DNSFailure,
		Where: names,
		What:  "DNS is not responding on " + diag.Replica,
		Why: "running replicas keep working with cached addresses; " +
			"a replica, nsqd or consumer that starts now may be unable to find the cluster",
		Do: fmt.Sprintf("repair or replace the DNS servers; to list them, run this on %s: `cat /etc/resolv.conf`",
			joinNames(names)),
	})
}

// checkRaftTimeout reports replicas whose -raft-timeout is too short for the slowest link. It adds a
// single finding, because all replicas should use the same value. The finding also names any replica
// that has not reported its timeout.
func (c *checker) checkRaftTimeout() {
	if len(c.Links) == 0 {
		return
	}
	slowest := slices.MaxFunc(c.Links, func(a, b Link) int { return cmp.Compare(a.RoundTrip, b.RoundTrip) })
	timeouts := make(map[string]time.Duration)
	for _, l := range c.Links {
		timeouts[l.To] = 0
	}
	for _, l := range c.Links {
		timeouts[l.From] = l.Timeout
	}
	var names []string
	for name, timeout := range timeouts {
		if timeout < slowest.Needed {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	c.add(api.Finding{
		Kind:  diag.ShortTimeout,
		Where: names,
		What: fmt.Sprintf("-raft-timeout is too short for this network: a round trip from %s to %s takes %s",
			slowest.From, slowest.To, slowest.RoundTrip),
		Why: "heartbeats and votes arrive too late, so leadership flaps or no leader is elected",
		Do: fmt.Sprintf("every replica needs a timeout of at least %[3]s; "+
			"restart %[1]s%[2]s with that timeout: `-raft-timeout %[3]s`",
			strings.Join(names, ", "), plural(len(names), "", " one at a time"), slowest.Needed),
	})
}
