package doctor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

const atOnce = 16 // names that are resolved at the same time

// Cluster is what is known of a running cluster.
type Cluster struct {
	Status api.Status
	Nsqds  []api.Nsqd
	// Reconnecting reports that nsqds lost a replica so recently that they may not be back yet.
	Reconnecting bool
	Now          time.Time
	// Answer asks a member over HTTP from this machine. It may block until the context ends.
	Answer func(ctx context.Context, m api.Member) Answer
	// Resolve returns an error if a host name has no address, as net.Resolver.LookupHost does.
	Resolve func(ctx context.Context, host string) ([]string, error)
}

// Answer is what a replica says of itself in the header of an answer, whatever that is.
type Answer struct {
	Err   error         // nothing came back; the others are 0 then
	Ahead time.Duration // of this machine's clock, in whole seconds
	From  time.Time     // when its certificate for HTTP became valid
	Until time.Time     // when its certificate for HTTP ends; zero without TLS
}

// Examine returns what the replicas find, and what can only be seen from this machine.
func (c *Cluster) Examine(ctx context.Context, limit time.Duration) Report {
	known := slices.Concat(c.Status.Findings, c.deployment())
	checks := []Check{{stepReplicas, always(func() []Finding { return known })}}
	look, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var outside string
	if c.isOutside(look) {
		outside = "the addresses and names that the replicas announce, because none of them leads anywhere here: this machine is outside of their network, as that of containers"
	} else {
		checks = append(checks, Check{stepReach, c.answers}, Check{stepNames, c.names})
	}
	r := Examine(ctx, limit, checks)
	r.classify()
	if outside != "" {
		r.NotChecked = append(r.NotChecked, outside)
	}
	return r
}

// isOutside reports whether several replicas live, and none can be reached from here at the address that it announces.
func (c *Cluster) isOutside(ctx context.Context) bool {
	members := c.living()
	lost := make([]bool, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() { lost[i] = c.Answer(ctx, m).Err != nil })
	}
	wg.Wait()
	return len(members) > 1 && !slices.Contains(lost, false)
}

func isAddress(host string) bool {
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil
}

// living returns the members that answer, and that no finding calls a problem. A known cause needs
// no guesses about what follows.
func (c *Cluster) living() []api.Member {
	return slices.DeleteFunc(slices.Clone(c.Status.Members), func(m api.Member) bool {
		return m.Role == api.RoleNone || !m.Alive || m.Addresses.HTTP == "" ||
			slices.ContainsFunc(c.Status.Findings, func(f Finding) bool {
				return f.Severity == api.Problem && slices.Contains(f.Where, m.Name)
			})
	})
}

// answers asks each living member.
func (c *Cluster) answers(ctx context.Context) []Finding {
	members := c.living()
	found := make([][]Finding, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() { found[i] = c.judge(m, c.Answer(ctx, m)) })
	}
	wg.Wait()
	return slices.Concat(found...)
}

func (c *Cluster) judge(m api.Member, a Answer) []Finding {
	if a.Err != nil {
		return []Finding{{
			Severity: api.Warning,
			Where:    []string{m.Name},
			What: fmt.Sprintf("this machine cannot reach the HTTP port of %s at %s: %v",
				m.Name, m.Addresses.HTTP, a.Err),
			Why: "other clients and nsqds may have the same trouble; its own cluster reaches it",
			Do:  "look for a firewall, or give the replica another -broadcast-address",
		}}
	}
	var found []Finding
	if !c.found(m, findings.ClockSkew) {
		found = skew(m.Name, a.Ahead)
	}
	if !c.found(m, findings.Certificate) {
		found = append(found, expiry(c.Now, a.From, a.Until, m.Name+"'s certificate for clients")...)
	}
	return found
}

// found reports whether the replicas have found a kind about a member.
func (c *Cluster) found(m api.Member, kind string) bool {
	return slices.ContainsFunc(c.Status.Findings, func(f Finding) bool {
		return f.Kind == kind && slices.Contains(f.Where, m.Name)
	})
}

// expiry returns a finding if a certificate ends soon or has ended. The zero time is no certificate.
func expiry(now, from, until time.Time, what string) []Finding {
	const do = "renew it, for example with 'lookupctl tls renew'; replicas load it by themselves"
	left := until.Sub(now)
	switch {
	case until.IsZero() || !findings.RenewalDue(now, from, until):
		return nil
	case left <= 0:
		return []Finding{{Severity: api.Problem, What: what + " has expired", Why: "others refuse it", Do: do}}
	}
	return []Finding{{
		Severity: api.Warning,
		What:     fmt.Sprintf("%s expires in %s", what, findings.Count(int(left.Hours()/24), "day")),
		Why:      "others will refuse it then",
		Do:       do,
	}}
}

// names resolves the names of the replicas and of the nsqds here.
func (c *Cluster) names(ctx context.Context) []Finding {
	users := map[string]string{} // by host
	for _, n := range c.Nsqds {
		users[n.BroadcastAddress] = "an nsqd"
	}
	for _, m := range c.living() {
		if host, _, err := net.SplitHostPort(m.Addresses.HTTP); err == nil {
			users[host] = m.Name
		}
	}
	return unresolved(ctx, c.Resolve, users)
}

// unresolved returns a finding for each host name without an address. users has the programs that announce it.
func unresolved(
	ctx context.Context,
	resolve func(context.Context, string) ([]string, error),
	users map[string]string,
) (found []Finding) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for host, user := range users {
		if isAddress(host) || hostaddr.Fault(host) != "" {
			continue
		}
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			if _, err := resolve(ctx, host); err != nil {
				mu.Lock()
				defer mu.Unlock()
				found = append(found, Finding{
					Severity: api.Warning,
					What: fmt.Sprintf("the name %s, which %s announces, has no address on this machine",
						host, user),
					Why: "consumers and nsqds must resolve it, or they cannot connect",
					Do:  "add it to DNS, or start the program with another -broadcast-address",
				})
			}
		})
	}
	wg.Wait()
	slices.SortFunc(found, func(a, b Finding) int { return strings.Compare(a.What, b.What) })
	return found
}
