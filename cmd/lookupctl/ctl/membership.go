package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

const (
	// pollWait is the timeout of each status request while join or leave is waiting.
	pollWait = 5 * time.Second
	// contactGrace is how long those requests may keep failing before contact counts as lost. A replica
	// closes its ports for a moment when it joins or leaves, which ends a tunnel such as kubectl port-forward.
	contactGrace = 5 * time.Second
	// catchUpEvery is the minimum interval between two "catching up" lines.
	catchUpEvery = time.Second
	// balancerTries is how many connections join and leave open to find out whether --addr is a load balancer.
	balancerTries = 8
)

var errLostContact = errors.New("lost contact")

// adminResponse is the response of the routes that change the cluster's membership or leader.
type adminResponse struct {
	Message string `json:"message"`
	ID      string `json:"id"`
	Leader  string `json:"leader"`

	Removed []api.RemovedReplica `json:"removed"`
}

// changeMembership tells the replica at --addr to join or leave a cluster, depending on verb. The
// results are the replica's status from before the request, and the response to the request.
func (p *program) changeMembership(
	ctx context.Context, verb string, query url.Values,
) (before *api.Status, response adminResponse, err error) {
	// With several addresses, the command would act on whichever replica responds first.
	if n := len(p.client.Addrs); n > 1 {
		return nil, response, usagef("%s acts on one replica, but %d addresses were given; choose one with --addr",
			verb, n)
	}
	if before, err = p.client.Status(ctx); err != nil {
		return nil, response, err
	}
	if err = p.checkLeadsToOneReplica(ctx, verb, before); err != nil {
		return nil, response, err
	}
	response, err = p.postMembership(ctx, verb, query)
	return before, response, err
}

func (p *program) postMembership(ctx context.Context, verb string, query url.Values) (r adminResponse, err error) {
	c := p.client.WithAddrs(p.flags.longTimeout, p.client.Serving())
	err = c.Do(ctx, http.MethodPost, "/cluster/"+verb, query, &r)
	return r, err
}

// checkLeadsToOneReplica returns a usage error if --addr also leads to a replica other than
// the one that sent s.
func (p *program) checkLeadsToOneReplica(ctx context.Context, verb string, s *api.Status) error {
	u, err := url.Parse(p.client.Serving())
	if err != nil {
		return err
	}
	var ips []netip.Addr
	if !hostaddr.IsLiteral(u.Hostname()) {
		if ips, err = hostaddr.Resolve(ctx, p.host, u.Hostname()); err != nil {
			return fmt.Errorf("check that --addr leads to one replica: %w", err)
		}
	}
	var others []string
	if len(ips) > 1 {
		others = await.Map(ips, func(ip netip.Addr) string { return p.otherReplicaAt(ctx, ip, s) })
	} else { // A load balancer spreads new connections over its replicas.
		others = await.Map(slices.Repeat([]string{u.Hostname()}, balancerTries), func(host string) string {
			if there, err := p.statusAt(ctx, host); err == nil && there.ID != s.ID {
				return there.Name
			}
			return ""
		})
	}
	if other := cmp.Or(others...); other != "" {
		return usagef("%s acts on one replica, but %s leads to both %s and %s; choose one with --addr",
			verb, u.Hostname(), s.Name, other)
	}
	return nil
}

// statusAt reads the status over a new connection to the given host, instead of the one in --addr.
func (p *program) statusAt(ctx context.Context, host string) (*api.Status, error) {
	// A stale address must not use up the command's time.
	c := p.client.WithAddrs(min(remainWait, p.flags.timeout/4), p.client.Serving())
	c.PinHost(host)
	defer c.Close()
	return c.Status(ctx)
}

// otherReplicaAt returns the name of the replica that --addr reaches at an IP address. The result is ""
// if there is none, or if it is the one that sent s.
func (p *program) otherReplicaAt(ctx context.Context, ip netip.Addr, s *api.Status) string {
	if there, err := p.statusAt(ctx, ip.String()); err == nil {
		if there.ID == s.ID {
			return ""
		}
		return there.Name
	}
	// The operator may mean a member that is down. One that uses other ports cannot be meant.
	_, port, _ := net.SplitHostPort(s.Addresses.Gossip)
	for _, m := range s.Members {
		if m.ID != s.ID && m.Role != api.RoleNone && m.Addresses.Gossip == net.JoinHostPort(ip.String(), port) {
			return m.Name
		}
	}
	return ""
}

// pollUntil passes the replica's status to waitingFor repeatedly, until the callback returns "" or
// an error. A non-empty string describes what the command is still waiting for. doneVerb is the
// verb for the timeout error, such as "joined" in "r1 has not joined". The error is errLostContact
// if the status has been unavailable for contactGrace, or is unavailable when ctx ends.
func (p *program) pollUntil(
	ctx context.Context,
	doneVerb string,
	before *api.Status,
	waitingFor func(*api.Status) (string, error),
) (*api.Status, error) {
	timeout, late := p.flags.longTimeout, ""
	c := p.client.WithAddrs(min(pollWait, timeout), p.client.Serving())
	var failingSince time.Time
	for {
		s, err := c.Status(ctx)
		if err == nil {
			failingSince = time.Time{}
			late, err = waitingFor(s)
			if late == "" || err != nil {
				return s, err
			}
		} else if ctx.Err() == nil || late == "" { // An earlier result says more than a canceled request.
			failingSince, late = cmp.Or(failingSince, time.Now()), client.Brief(c.Serving(), err)
		}
		ended := !await.Sleep(ctx, p.pollEvery)
		if !failingSince.IsZero() && (ended || time.Since(failingSince) >= contactGrace) {
			return nil, fmt.Errorf("%w with %s (%s)", errLostContact, before.Name, late)
		}
		if ended {
			return nil,
				fmt.Errorf("%s has not %s after %s: %s; the replica keeps trying; see 'lookupctl --addr %s status'",
					before.Name, doneVerb, timeout, late, p.client.Serving())
		}
	}
}

// forceParam returns the value for the force query parameter.
func forceParam(force bool) string {
	if force {
		return "true"
	}
	return ""
}
