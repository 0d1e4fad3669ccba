// Package enroll reconfigures a running nsqd to register with every replica of a cluster. The
// nsqd's old lookupd addresses are removed only after the nsqd has connected to every live replica
// at that replica's own address, so the nsqd never drops out of lookups.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package enroll

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

var (
	// ErrNotConnected reports that an nsqd may not reach a replica at that replica's own address.
	ErrNotConnected = errors.New("check that it can reach each replica's -broadcast-address, or change that setting; " +
		"a replica with connection limits needs room for one more")
	// ErrNotRestored reports that a failed enrollment may have left an nsqd without its old addresses.
	ErrNotRestored = errors.New("cannot make sure that it has its old addresses")
)

// closeTime is how long an nsqd may take to close the connections to removed addresses. Each
// unreachable lookupd can delay that by a second.
const closeTime = 10 * time.Second

// Replica is a replica that nsqds can register with.
type Replica struct {
	Name  string
	TCP   string // host:port
	Alive bool
}

// Replicas returns the members that accept nsqds, and the names of the members whose address is
// currently unknown.
func Replicas(members []api.Member) (replicas []Replica, unknown []string) {
	for _, m := range members {
		switch {
		case m.Role == api.RoleNone || m.Leaving:
		case m.Addresses.TCP == "":
			unknown = append(unknown, m.Name)
		default:
			replicas = append(replicas, Replica{m.Name, m.Addresses.TCP, m.Alive})
		}
	}
	return replicas, unknown
}

// Cluster enrolls nsqds in one cluster. The fields after PollEvery, and Keep, are optional.
type Cluster struct {
	Replicas []Replica
	Nsqds    nsqdapi.Client
	// Connected returns each nsqd with the replicas that it is connected to.
	Connected func(context.Context) ([]api.Nsqd, error)
	Keep      bool          // keep the nsqd's other addresses too
	Patience  time.Duration // how long to wait for the nsqd to connect
	PollEvery time.Duration
	// Former holds the addresses of removed replicas, which are removed in spite of Keep.
	Former []string
	// SkipUnchanged does not wait for the connections of an nsqd whose addresses are already right.
	SkipUnchanged bool
	// Identified is told under which name the nsqd at an HTTP address has registered.
	Identified func(node string, as api.Nsqd)
	// Hostname is the hostname that the nsqd has registered, if it is known.
	Hostname string
}

// Nsqd holds an nsqd's lookupd addresses before and after enrollment.
type Nsqd struct {
	// the nsqd's HTTP address
	Node   string   `json:"node"`
	Before []string `json:"before"` // in the nsqd's own order
	After  []string `json:"after"`
}

// Enroll reconfigures the nsqd at the given HTTP address. If the nsqd does not connect to every
// live replica in time, or if ctx ends, Enroll leaves both the old and the new addresses in place
// and returns an error.
func (c Cluster) Enroll(ctx context.Context, node string) (Nsqd, error) {
	n := Nsqd{Node: node, Before: []string{}, After: []string{}}
	if err := c.checkDistinct(); err != nil {
		return n, err
	}
	info, err := c.Nsqds.Info(ctx, node)
	if err != nil {
		return n, err
	}
	if n.Before, err = c.Nsqds.Lookupds(ctx, node); err != nil {
		return n, err
	}
	n.After = n.Before
	all, last := c.addressLists(n.Before)
	if c.SkipUnchanged && slices.Equal(last, n.Before) {
		return n, nil
	}
	sessions, err := c.set(ctx, &n, all, info, goal{})
	if err != nil || slices.Equal(all, last) {
		return n, err
	}
	probes := c.probes(all, sessions)
	if len(probes) > 0 {
		_, err = c.set(ctx, &n, slices.Concat(all, probes), info, goal{besides: sessions})
	}
	// The waits may have been long, so keep what another run has added in the meantime.
	current, readErr := c.Nsqds.Lookupds(context.WithoutCancel(ctx), node)
	added := Without(current, slices.Concat(all, probes))
	if err = cmp.Or(err, readErr); err == nil {
		_, err = c.set(ctx, &n, slices.Concat(last, added), info, goal{afterRemoval: true})
	}
	if err != nil { // Even a request that has failed may have changed the list.
		all = slices.Concat(all, added)
		if err := c.Nsqds.SetLookupds(context.WithoutCancel(ctx), node, all); err != nil {
			return n, fmt.Errorf("%w; %w %v; restart it if it is missing from lookups", err, ErrNotRestored, n.Before)
		}
		n.After = all
	}
	return n, err
}

// probes returns another spelling of each live replica's address, such as lookup1:04160. A session
// does not say which address was dialed, and may be half-open. But nsqd dials every new spelling, and
// so tries an address without closing anything.
func (c Cluster) probes(addresses []string, sessions []api.Session) (probes []string) {
	// Only its remote address tells a new session from an old one.
	canTell := slices.ContainsFunc(sessions, func(s api.Session) bool { return s.RemoteAddress != "" })
	if c.Keep || !canTell {
		return nil
	}
	for _, r := range c.Replicas {
		probe, port := r.TCP, strings.LastIndex(r.TCP, ":")+1
		for slices.Contains(addresses, probe) { // A run that was killed leaves its probes behind.
			probe = probe[:port] + "0" + probe[port:]
		}
		if r.Alive {
			probes = append(probes, probe)
		}
	}
	return probes
}

// goal refines the wait for a connection to every live replica.
type goal struct {
	// besides holds the sessions that do not count.
	besides []api.Session
	// afterRemoval also waits for the spare connections to close, and fails as soon as one is missing.
	afterRemoval bool
}

// set gives the nsqd these addresses, and returns its sessions once it is connected to every live replica.
func (c Cluster) set(ctx context.Context, n *Nsqd, list []string, info nsqdapi.Info, g goal) ([]api.Session, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if !slices.Equal(list, n.After) {
		// A canceled request could take effect after the one that undoes it.
		if err := c.Nsqds.SetLookupds(context.WithoutCancel(ctx), n.Node, list); err != nil {
			return nil, err
		}
		n.After = list
	}
	return c.wait(ctx, n.Node, info, g)
}

// Without returns the addresses that are not among the omitted ones.
func Without(addresses, omitted []string) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(a string) bool { return slices.Contains(omitted, a) })
}

// checkDistinct returns an error if live replicas share an address, because an nsqd opens only one
// connection per address.
func (c Cluster) checkDistinct() error {
	names := make(map[string]string)
	for _, r := range c.Replicas {
		if !r.Alive {
			continue
		}
		if other, taken := names[r.TCP]; taken {
			return fmt.Errorf(
				"%s and %s both advertise %s (a load balancer?), so an nsqd cannot connect to each replica; "+
					"start it with -lookupd-tcp-address=%[3]s", other, r.Name, r.TCP)
		}
		names[r.TCP] = r.Name
	}
	return nil
}

// addressLists returns two address lists: a transitional list that still includes the old
// addresses, and the final list.
func (c Cluster) addressLists(before []string) (all, last []string) {
	all = slices.Clone(before)
	for _, r := range c.Replicas {
		if !slices.Contains(last, r.TCP) { // A dead member and its replacement may share an address.
			last = append(last, r.TCP)
		}
		if !slices.Contains(all, r.TCP) {
			all = append(all, r.TCP)
		}
	}
	if c.Keep || len(all) == len(last) {
		last = Without(all, c.Former)
	}
	return all, last
}

// Dropped returns the lookupd addresses that Enroll would remove from an nsqd because Keep is not set.
func (c Cluster) Dropped(ctx context.Context, node string) ([]string, error) {
	if c.Keep {
		return nil, nil
	}
	before, err := c.Nsqds.Lookupds(ctx, node)
	_, last := c.addressLists(before)
	return Without(before, last), err
}

// wait blocks until the nsqd is connected to every live replica, for at most c.Patience.
func (c Cluster) wait(ctx context.Context, node string, info nsqdapi.Info, g goal) ([]api.Session, error) {
	began := time.Now()
	for {
		nsqds, err := c.Connected(ctx)
		own, isShared := c.registrations(ctx, nsqds, node, info)
		if c.Identified != nil && len(own) > 0 {
			c.Identified(node, own[0])
		}
		lacking, isLate := strings.Join(c.lacking(own, g.besides), ", "), time.Since(began) > c.Patience
		sessions, hasSpare := liveSessions(own)
		isClosing := g.afterRemoval && !c.Keep && hasSpare && !isLate && time.Since(began) < closeTime
		switch {
		case err == nil && lacking == "" && !isClosing:
			return sessions, nil
		case err == nil && lacking != "" && g.afterRemoval:
			return nil, fmt.Errorf(
				"nsqd %s was not connected to %s without its old addresses, so they were put back; "+
					"try again in 30s, and if that fails, %w",
				node, lacking, ErrNotConnected)
		case isLate && err != nil:
			return nil, fmt.Errorf("cannot determine which replicas nsqd %s is connected to: %w", node, err)
		case isLate && isShared:
			return nil, fmt.Errorf(
				"cannot confirm that nsqd %s has connected to %s, because another nsqd announces the same address; "+
					"its old addresses were kept; give each its own -broadcast-address or broadcast ports, and then %w",
				node, lacking, ErrNotConnected)
		case isLate:
			return nil, fmt.Errorf("nsqd %s did not connect to %s within %s, so its old addresses were kept; %w",
				node, lacking, c.Patience, ErrNotConnected)
		case !await.Sleep(ctx, c.PollEvery):
			return nil, ctx.Err()
		}
	}
}

// liveSessions returns the sessions that are not orphans, and whether a replica has several of them.
func liveSessions(own []api.Nsqd) (live []api.Session, hasSpare bool) {
	replicas := make(map[string]bool)
	for _, n := range own {
		for _, s := range n.Sessions {
			if !s.Orphan {
				live, replicas[s.Replica] = append(live, s), true
			}
		}
	}
	return live, len(live) > len(replicas)
}

// registrations returns the registered nsqds that may be the one at node. There is at most one, unless
// nothing tells them apart. isShared is set if that is so, or if its TCP address is registered only by another nsqd.
//
// Either address may match, because node may differ from the announced HTTP address. Neither is proof, because
// containers on one host may announce the same ports.
func (c Cluster) registrations(
	ctx context.Context, nsqds []api.Nsqd, node string, info nsqdapi.Info,
) (own []api.Nsqd, isShared bool) {
	var portErr error
	announcedPort := sync.OnceValue(func() (port int) {
		port, portErr = c.Nsqds.BroadcastTCPPort(ctx, node)
		return cmp.Or(port, info.TCPPort)
	})
	hasHTTP := func(n api.Nsqd) bool { return httpAddress(n) == node }
	hasTCP := func(n api.Nsqd) bool {
		return n.BroadcastAddress == info.BroadcastAddress && n.TCPPort == announcedPort()
	}
	for _, n := range nsqds {
		if !hasHTTP(n) && !hasTCP(n) {
			continue
		}
		if !hasHTTP(n) && n.TCPPort != info.TCPPort { // Its ports are mapped, or it announces a neighbor's TCP port.
			if port, err := c.Nsqds.BroadcastHTTPPort(ctx, node); err != nil || port != n.HTTPPort {
				continue
			}
		}
		if hasHostname(n, cmp.Or(c.Hostname, info.Hostname)) ||
			(c.Hostname == "" && hasTCP(n) && portErr == nil && c.mayBeRenamed(ctx, n)) {
			own = append(own, n)
		}
	}
	for _, matches := range []func(api.Nsqd) bool{hasHTTP, hasTCP} {
		if len(own) > 1 && slices.ContainsFunc(own, matches) {
			own = slices.DeleteFunc(own, func(n api.Nsqd) bool { return !matches(n) })
		}
	}
	return own, len(own) > 1 || (len(own) == 0 && slices.ContainsFunc(nsqds, hasTCP) && portErr == nil)
}

func httpAddress(n api.Nsqd) string {
	return net.JoinHostPort(n.BroadcastAddress, strconv.Itoa(n.HTTPPort))
}

// hasHostname reports whether n has registered this hostname. An unknown hostname matches any.
func hasHostname(n api.Nsqd, hostname string) bool {
	return hostname == "" || slices.ContainsFunc(n.Sessions, func(s api.Session) bool {
		return s.Hostname == "" || s.Hostname == hostname
	})
}

// mayBeRenamed reports whether n may be the nsqd that announces its address, although it has registered
// another hostname, which an nsqd keeps doing after its machine is renamed.
func (c Cluster) mayBeRenamed(ctx context.Context, n api.Nsqd) bool {
	// If an nsqd with the registered hostname responds at n's address, the registration is that nsqd's.
	// An error proves nothing, because a renamed machine can lose its DNS record.
	there, err := c.Nsqds.Info(ctx, httpAddress(n))
	return err != nil || !hasHostname(n, there.Hostname)
}

// lacking returns the live replicas to which the nsqd with these registrations may not be connected.
func (c Cluster) lacking(own []api.Nsqd, besides []api.Session) (lacking []string) {
	for _, r := range c.Replicas {
		isConnected := func(s api.Session) bool {
			return s.Replica == r.Name && !s.Orphan && !slices.Contains(besides, s)
		}
		lacks := func(n api.Nsqd) bool { return !slices.ContainsFunc(n.Sessions, isConnected) }
		if r.Alive && (len(own) == 0 || slices.ContainsFunc(own, lacks)) {
			lacking = append(lacking, r.Name+" at "+r.TCP)
		}
	}
	return lacking
}
