package nsqds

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

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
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
	// errRestarted leaves nothing to undo: the new process has its own addresses, and may be another nsqd.
	errRestarted = errors.New("has restarted")
)

// closeTimeout is how long an nsqd may take to close the connections to removed addresses. Each
// unreachable lookupd can delay that by a second.
const closeTimeout = 10 * time.Second

// replicaAddress is a replica that nsqds can register with.
type replicaAddress struct {
	Name  string
	TCP   string // host:port
	Alive bool
}

// replicasAmong returns the members that accept nsqds, and the names of the members whose address is
// currently unknown.
func replicasAmong(members []api.Member) (replicas []replicaAddress, unknown []string) {
	for _, m := range members {
		switch {
		case m.Role == api.RoleNone || m.Leaving:
		case m.Addresses.TCP == "":
			unknown = append(unknown, m.Name)
		default:
			replicas = append(replicas, replicaAddress{m.Name, m.Addresses.TCP, m.Alive})
		}
	}
	return replicas, unknown
}

// enroller reconfigures running nsqds to register with every replica of one cluster. It removes an
// nsqd's old addresses only after the nsqd has connected to every live replica at that replica's own
// address, so that the nsqd stays in lookups. The fields after PollEvery, and Keep, are optional.
type enroller struct {
	Replicas []replicaAddress
	Nsqds    nsqdapi.Client
	// Connected returns each nsqd with the replicas that it is connected to.
	Connected func(context.Context) ([]api.Nsqd, error)
	Keep      bool          // keep the nsqd's other addresses too
	Patience  time.Duration // how long to wait for the nsqd's next connection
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

// AddressChange holds an nsqd's lookupd addresses before and after enrollment.
type AddressChange struct {
	// the nsqd's HTTP address
	Node   string   `json:"node"`
	Before []string `json:"before"` // in the nsqd's own order
	After  []string `json:"after"`
}

// Enroll reconfigures the nsqd at the given HTTP address. If the nsqd does not connect to every
// live replica in time, or if ctx ends, Enroll leaves both the old and the new addresses in place
// and returns an error. An nsqd that restarts during the test keeps the addresses of its flags.
func (c enroller) Enroll(ctx context.Context, node string) (AddressChange, error) {
	n := AddressChange{Node: node, Before: []string{}, After: []string{}}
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
	e := &reconfiguration{enroller: c, AddressChange: n, info: info, all: all, unwanted: topology.Without(all, last)}

	sessions, err := e.add(ctx)
	if err != nil || slices.Equal(all, last) {
		return e.AddressChange, err
	}
	if err = e.test(ctx, sessions); err == nil {
		err = e.remove(ctx)
	}
	if err != nil && !errors.Is(err, errRestarted) {
		err = e.undo(context.WithoutCancel(ctx), err)
	}
	return e.AddressChange, err
}

// reconfiguration is the state of one call of Enroll. After holds the nsqd's last known addresses.
// Other runs may change them at any time, so every change after a wait starts with refresh.
type reconfiguration struct {
	enroller
	AddressChange
	info     nsqdapi.Info // read before the first change
	all      []string     // the old addresses and the replicas'
	unwanted []string     // the old addresses that are to be removed
}

// add gives the nsqd the replicas' addresses, and returns its sessions once it has one at every live replica.
func (e *reconfiguration) add(ctx context.Context) (sessions []api.Session, err error) {
	if err := e.set(ctx, e.all); err != nil {
		return nil, err
	}
	err = e.wait(ctx, func(c connections) (bool, error) {
		sessions = liveSessions(c.own...)
		err := e.checkConnected(c, hasSession)
		return err == nil, err
	})
	return sessions, err
}

// remove takes the unwanted addresses and the probes away, and gives their connections time to close.
// It fails as soon as a live replica has no connection left.
func (e *reconfiguration) remove(ctx context.Context) error {
	if err := e.refresh(ctx); err != nil {
		return err
	}
	_, last := e.addressLists(e.After)
	addedByOthers := topology.Without(withoutProbes(e.After), e.all)
	if err := e.set(ctx, union(last, addedByOthers)); err != nil {
		return err
	}
	began := time.Now()
	return e.wait(ctx, func(c connections) (bool, error) {
		if lacking := e.lacking(c, hasSession); lacking != "" {
			return true, fmt.Errorf(
				"nsqd %s was not connected to %s without its old addresses, so they had to be put back; "+
					"try again in 30s, and if that fails, %w",
				e.Node, lacking, ErrNotConnected)
		}
		return e.Keep || !c.hasSpare() || time.Since(began) >= closeTimeout, nil
	})
}

// undo removes the probes and puts the old addresses back. It returns the error to report.
func (e *reconfiguration) undo(ctx context.Context, cause error) error {
	_ = e.refresh(ctx) // The old addresses matter more than what another run may have added.
	list, _ := e.addressLists(withoutProbes(e.Before))
	list = union(list, withoutProbes(e.After))
	// Even a request that has failed may have changed the list, so this one is never skipped.
	if err := e.Nsqds.SetLookupds(ctx, e.Node, list); err != nil {
		return fmt.Errorf("%w; the undo failed too: %w; %w %v; restart it if it is missing from lookups",
			cause, err, ErrNotRestored, e.Before)
	}
	e.After = list
	return cause
}

// refresh reads the nsqd's addresses into After.
func (e *reconfiguration) refresh(ctx context.Context) error {
	list, err := e.Nsqds.Lookupds(ctx, e.Node)
	if err == nil {
		e.After = list
	}
	return err
}

// set gives the nsqd these addresses, unless it has them already.
func (e *reconfiguration) set(ctx context.Context, list []string) error {
	if ctx.Err() != nil || slices.Equal(list, e.After) {
		return ctx.Err()
	}
	// A canceled request could take effect after the one that undoes it.
	if err := e.Nsqds.SetLookupds(context.WithoutCancel(ctx), e.Node, list); err != nil {
		return err
	}
	e.After = list
	return nil
}

func union(a, b []string) []string { return slices.Concat(a, topology.Without(b, a)) }

// checkDistinct returns an error if live replicas share an address, because an nsqd opens only one
// connection per address.
func (c enroller) checkDistinct() error {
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
func (c enroller) addressLists(before []string) (all, last []string) {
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
		last = topology.Without(all, c.Former)
	}
	return all, last
}

// Dropped returns the lookupd addresses that Enroll would remove from an nsqd because Keep is not set.
func (c enroller) Dropped(ctx context.Context, node string) ([]string, error) {
	if c.Keep {
		return nil, nil
	}
	before, err := c.Nsqds.Lookupds(ctx, node)
	_, last := c.addressLists(before)
	return topology.Without(before, last), err
}

// connections is what the cluster knows about one nsqd. See registrations for the fields.
type connections struct {
	own      []api.Nsqd
	isShared bool
}

// wait polls the nsqd's connections until check is done or Patience runs out, and returns the last
// poll's error. An error alone does not end the wait. Each additional session renews Patience, because
// an nsqd registers all its topics at one address before it dials the next.
func (e *reconfiguration) wait(ctx context.Context, check func(connections) (done bool, err error)) error {
	deadline, most := time.Now().Add(e.Patience), 0
	for {
		done := false
		c, err := e.poll(ctx)
		if err == nil {
			done, err = check(c)
		}
		if count := len(liveSessions(c.own...)); count > most {
			deadline, most = time.Now().Add(e.Patience), count
		}
		if done || time.Now().After(deadline) {
			return err
		}
		if !await.Sleep(ctx, e.PollEvery) {
			return ctx.Err()
		}
	}
}

func (e *reconfiguration) poll(ctx context.Context) (connections, error) {
	nsqds, err := e.Connected(ctx)
	if err != nil {
		return connections{}, fmt.Errorf("cannot determine which replicas nsqd %s is connected to: %w", e.Node, err)
	}
	own, isShared := e.registrations(ctx, nsqds, e.Node, e.info)
	if e.Identified != nil && len(own) > 0 {
		e.Identified(e.Node, own[0])
	}
	return connections{own, isShared}, nil
}

// checkConnected returns nil if no replica is lacking, and otherwise the error for a wait that ends that way.
func (e *reconfiguration) checkConnected(c connections, suffice func(live []api.Session) bool) error {
	lacking := e.lacking(c, suffice)
	switch {
	case lacking == "":
		return nil
	case c.isShared:
		return fmt.Errorf(
			"cannot confirm that nsqd %s has connected to %s, because another nsqd announces the same address; "+
				"its old addresses were kept; give each its own -broadcast-address or broadcast ports, and then %w",
			e.Node, lacking, ErrNotConnected)
	}
	return fmt.Errorf("nsqd %s did not connect to %s within %s, so its old addresses were kept; "+
		"raise --timeout if it needs longer to register its topics at one replica, and otherwise %w",
		e.Node, lacking, e.Patience, ErrNotConnected)
}

// lacking names the live replicas at which the nsqd's sessions may not suffice.
func (e *reconfiguration) lacking(c connections, suffice func(live []api.Session) bool) string {
	var names []string
	for _, r := range e.Replicas {
		lacks := func(n api.Nsqd) bool { return !suffice(sessionsAt(r.Name, liveSessions(n))) }
		if r.Alive && (len(c.own) == 0 || slices.ContainsFunc(c.own, lacks)) {
			names = append(names, r.Name+" at "+r.TCP)
		}
	}
	return strings.Join(names, ", ")
}

func hasSession(live []api.Session) bool { return len(live) > 0 }

// hasSpare reports whether the nsqd has several sessions at some replica.
func (c connections) hasSpare() bool {
	live := liveSessions(c.own...)
	return slices.ContainsFunc(live, func(s api.Session) bool { return len(sessionsAt(s.Replica, live)) > 1 })
}

// liveSessions returns the sessions that are not orphans.
func liveSessions(nsqds ...api.Nsqd) (sessions []api.Session) {
	for _, n := range nsqds {
		sessions = append(sessions, n.Sessions...)
	}
	return slices.DeleteFunc(sessions, func(s api.Session) bool { return s.Orphan })
}

func sessionsAt(replica string, sessions []api.Session) []api.Session {
	return slices.DeleteFunc(slices.Clone(sessions), func(s api.Session) bool { return s.Replica != replica })
}

// registrations returns the registered nsqds that may be the one at node. There is at most one, unless
// nothing tells them apart. isShared is set if that is so, or if its TCP address is registered only by another nsqd.
//
// Either address may match, because node may differ from the announced HTTP address. Neither is proof, because
// containers on one host may announce the same ports.
func (c enroller) registrations(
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
func (c enroller) mayBeRenamed(ctx context.Context, n api.Nsqd) bool {
	// If an nsqd with the registered hostname responds at n's address, the registration is that nsqd's.
	// An error proves nothing, because a renamed machine can lose its DNS record.
	there, err := c.Nsqds.Info(ctx, httpAddress(n))
	return err != nil || !hasHostname(n, there.Hostname)
}
