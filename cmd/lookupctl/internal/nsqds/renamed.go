package nsqds

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// checkRenamed decides about an nsqd whose /info has another hostname than n has registered. nsqd
// reads its hostname once for IDENTIFY, but anew for every /info, so its machine may have been
// renamed. It is taken for n if it is no other registered nsqd, and registers with this cluster.
func (f *Fleet) checkRenamed(ctx context.Context, n Nsqd, info nsqdapi.Info) error {
	mismatch := fmt.Errorf("%s leads to %w: its hostname is %s, but %s registered as %s",
		n.HTTPAddress(), errOtherNsqd, info.Hostname, n.DisplayName(), n.Hostname)
	addresses, err := f.API.Lookupds(ctx, n.HTTPAddress())
	if isRejection(err) {
		return mismatch
	} else if err != nil {
		return err
	}
	cluster, err := f.clusterInfo(ctx)
	if err != nil {
		return fmt.Errorf("cannot tell which nsqd is at %s: %w", n.HTTPAddress(), err)
	}
	if slices.ContainsFunc(cluster.registered, func(other client.Producer) bool { return mayBeOther(n, info, other) }) {
		return mismatch
	}
	if len(f.foreignTo(ctx, cluster, n, addresses)) == len(addresses) {
		return mismatch
	}
	return nil
}

// foreignTo returns those of an nsqd's lookupd addresses that are not known to lead to the cluster.
func (f *Fleet) foreignTo(ctx context.Context, cluster *clusterInfo, n Nsqd, addresses []string) []string {
	machine := f.aliases(ctx, n.HTTPAddress(), thisMachine)
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool {
		return cluster.lookupds.contains(f.aliases(ctx, address, machine), hostaddr.PortOf(address))
	})
}

// mayBeOther reports whether the /info from the address of n may come from the other registered nsqd.
func mayBeOther(n Nsqd, info nsqdapi.Info, other client.Producer) bool {
	sharesAddress := other.HTTPAddress() == n.HTTPAddress()
	if other.Hostname != info.Hostname {
		// Its machine may be the renamed one, so only the TCP port tells the two apart.
		return sharesAddress && other.TCPPort != n.TCPPort && info.TCPPort != n.TCPPort
	}
	// A neighbor that has restarted since the renaming has the new hostname. It may have the same TCP
	// port on another address of the machine.
	isElsewhere := info.BroadcastAddress == n.BroadcastAddress && other.BroadcastAddress != n.BroadcastAddress
	return sharesAddress || (other.TCPPort == info.TCPPort && !isElsewhere)
}

// clusterInfo is what checkRenamed and otherLookupds need to know about the cluster.
type clusterInfo struct {
	// registered holds the nsqds, once for each hostname that they have registered.
	registered []client.Producer
	// lookupds holds the TCP addresses of the members, and of the lookupds that lookupctl was given.
	lookupds endpoints
}

// clusterInfo reads the registered nsqds and the lookupds' addresses, until that has succeeded once.
// Its reads are not linearizable, because they must also work on a replica that cannot commit.
func (f *Fleet) clusterInfo(ctx context.Context) (*clusterInfo, error) {
	f.clusterMu.Lock()
	defer f.clusterMu.Unlock()
	if f.cluster != nil {
		return f.cluster, nil
	}
	nodes, listErr := f.Lookupd.Nodes(ctx, "")
	status, statusErr := f.Lookupd.Status(ctx) // nsqlookupd has none.
	if client.CanRetry(listErr) || client.CanRetry(statusErr) {
		return nil, cmp.Or(listErr, statusErr)
	}
	f.cluster = &clusterInfo{}
	for _, node := range nodes {
		f.cluster.registered = append(f.cluster.registered, node.Producer)
	}
	// This adds the silent nsqds, and those that announce the same address as a listed one.
	registered, _ := f.Lookupd.Nsqds(ctx) // It fails if the lookupd has no replicated registry.
	for _, r := range registered {
		p := client.RegisteredProducer(r)
		for _, session := range r.Sessions {
			p.Hostname = session.Hostname
			f.cluster.registered = append(f.cluster.registered, p)
		}
	}
	f.cluster.lookupds = f.lookupdEndpoints(ctx, status)
	return f.cluster, nil
}

// lookupdEndpoints returns the addresses that lead to this cluster. status is nil if the lookupd has none.
func (f *Fleet) lookupdEndpoints(ctx context.Context, status *api.Status) endpoints {
	tcp, http := endpoints{}, endpoints{}
	if status != nil {
		serving := f.aliases(ctx, httpAddressOf(f.Lookupd.Serving()), thisMachine)
		// A replica that has started on a failed disk is not among its own members.
		for _, m := range append(status.Members, api.Member{Addresses: status.Addresses}) {
			for _, address := range []string{m.Addresses.TCP, m.Addresses.Cluster} {
				if address != "" {
					hosts := f.aliases(ctx, address, serving)
					tcp.add(hosts, hostaddr.PortOf(m.Addresses.TCP))
					http.add(hosts, hostaddr.PortOf(m.Addresses.HTTP))
				}
			}
		}
	}
	for _, base := range f.Lookupd.Addrs {
		address := httpAddressOf(base)
		hosts := f.aliases(ctx, address, thisMachine)
		// The members' ports are known. A loopback address that is no member's is a tunnel or a proxy.
		if status == nil || (!http.contains(hosts, hostaddr.PortOf(address)) && !hostaddr.IsLoopback(address)) {
			tcp.add(hosts, anyPort)
		}
	}
	return tcp
}

// thisMachine stands for every IP address of the machine on which lookupctl runs.
var thisMachine = []string{"localhost"}

// aliases returns the name and the IP addresses of an address's host. A loopback address means the
// machine that uses it, whose aliases are in user.
func (f *Fleet) aliases(ctx context.Context, address string, user []string) []string {
	host := hostaddr.HostOf(address)
	if host == "" || hostaddr.IsLoopback(host) || hostaddr.IsUnspecified(host) {
		return user
	}
	aliases := []string{strings.ToLower(strings.TrimSuffix(host, "."))}
	for _, ip := range hostaddr.LookUp(ctx, f.Host, host) {
		switch {
		// Many machines resolve their own name to loopback, whereas others resolve it to that machine.
		case ip.IsLoopback() && !strings.EqualFold(firstLabel(host), firstLabel(f.Host.Hostname())):
			aliases = append(aliases, user...)
		case hostaddr.IsOwn(f.Host, ip):
			aliases = append(aliases, thisMachine...)
		default:
			aliases = append(aliases, ip.String())
		}
	}
	return aliases
}

func firstLabel(name string) string {
	label, _, _ := strings.Cut(name, ".")
	return label
}

// endpoints is a set of hosts with ports.
type endpoints map[endpoint]bool

type endpoint struct{ host, port string }

// anyPort is the TCP port of a lookupd of which only the HTTP address is known.
const anyPort = "*"

func (e endpoints) add(hosts []string, port string) {
	for _, host := range hosts {
		e[endpoint{host, port}] = true
	}
}

func (e endpoints) contains(hosts []string, port string) bool {
	return slices.ContainsFunc(hosts, func(host string) bool {
		return e[endpoint{host, port}] || e[endpoint{host, anyPort}]
	})
}

// httpAddressOf returns the host:port in one of the client's base URLs.
func httpAddressOf(base string) string {
	u, err := url.Parse(base)
	if err != nil {
		return base
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), client.DefaultPort))
}
