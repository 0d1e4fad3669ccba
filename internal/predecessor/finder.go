package predecessor

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

const (
	// probeTimeout bounds the DNS lookup of a machine, and the request that identifies its lookupd.
	probeTimeout = time.Second
	// statusTimeout is longer than probeTimeout, because a replica queries its peers before it
	// responds to a status request.
	statusTimeout = 5 * time.Second
)

// Finder identifies the lookupds on the machines of the other replicas.
type Finder struct {
	// Host is the machine that the requests are sent from.
	Host host.Host
	// Hosts are the -join addresses, with or without a port.
	Hosts []string
	// Port is this replica's HTTP port. The nsqlookupds that are being replaced use the same port.
	Port   int
	LookUp func(ctx context.Context, host string) []netip.Addr
	// IsOwn reports whether an address belongs to this machine.
	IsOwn func(netip.Addr) bool
	// Bound is the address of this replica's HTTP port, unless that listens on every interface.
	Bound netip.Addr

	// id is this replica's ID.
	id string
}

// listensAt reports whether this replica's HTTP port is open on an address. That is only a hint, because a
// local address may be forwarded to another machine, as kube-proxy does with IPVS.
func (f Finder) listensAt(ip netip.Addr) bool {
	return ip == f.Bound || ((!f.Bound.IsValid() || f.Bound.IsUnspecified()) && f.IsOwn(ip))
}

// program is what listens on a machine's HTTP port.
type program int

const (
	unknown program = iota
	nsqlookupd
	replica
	// member is a live replica of this replica's cluster.
	member
	// self is this replica. Its ID decides, unless /info cannot be read, for example without a token.
	self
)

// machine is what a probe has found on another machine.
type machine struct {
	host string
	ips  []netip.Addr
	runs program
	// address is where an nsqlookupd or a replica responded.
	address netip.AddrPort
	// alternate is where it also responded in the other address family, if it did.
	alternate netip.AddrPort
}

// probe returns what runs on each of the other machines, in the order of f.Hosts. It skips the
// given IP addresses, which belong to cluster members. The call blocks for at most twice
// probeTimeout.
func (f Finder) probe(ctx context.Context, members []netip.Addr) []machine {
	client := newClient(f.Host)
	defer client.CloseIdleConnections()
	machines := await.Map(f.Hosts, func(address string) machine {
		m := machine{host: hostaddr.HostOf(address)}
		lookup, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		m.ips = f.LookUp(lookup, m.host)
		isMember := overlap(m.ips, members)
		if !isMember || slices.ContainsFunc(m.ips, f.listensAt) {
			f.identify(ctx, client, &m)
		}
		if isMember && m.runs != self {
			m.runs = member
		}
		return m
	})
	var others []machine
	for _, m := range machines {
		listedTwice := slices.ContainsFunc(others, func(o machine) bool { return overlap(m.ips, o.ips) })
		isOwn := m.runs == self || (m.runs == unknown && slices.ContainsFunc(m.ips, f.IsOwn))
		if !listedTwice && !isOwn {
			others = append(others, m)
		}
	}
	return others
}

func overlap(a, b []netip.Addr) bool {
	return slices.ContainsFunc(a, func(ip netip.Addr) bool { return slices.Contains(b, ip) })
}

// identify records the first lookupd that responds at a machine's addresses, or this replica if it is
// at any of them. A lookupd may listen on only one address family.
func (f Finder) identify(ctx context.Context, client *http.Client, m *machine) {
	found := await.Map(m.ips, func(ip netip.Addr) program {
		return f.programAt(ctx, client, netip.AddrPortFrom(ip, uint16(f.Port)))
	})
	if slices.Contains(found, self) {
		m.runs = self
		return
	}
	for i, ip := range m.ips {
		switch at := netip.AddrPortFrom(ip, uint16(f.Port)); {
		case found[i] == unknown:
		case m.runs == unknown:
			m.runs, m.address = found[i], at
		case found[i] == m.runs && ip.Is4() != m.address.Addr().Is4():
			m.alternate = at
			return
		}
	}
}

func (f Finder) programAt(ctx context.Context, client *http.Client, address netip.AddrPort) program {
	var info struct {
		Version     string `json:"version"`
		Raftlookupd string `json:"raftlookupd_version"`
		ID          string `json:"id"`
		// Before version 1.0, nsqlookupd nests its response under "data".
		Data struct {
			Version string `json:"version"`
		} `json:"data"`
	}
	switch err := get(ctx, client, address, "/info", probeTimeout, &info); {
	case err != nil && f.listensAt(address.Addr()):
		return self
	case err != nil:
		return unknown
	case info.ID != "" && info.ID == f.id:
		return self
	case info.Raftlookupd != "":
		return replica
	case info.Version+info.Data.Version != "":
		return nsqlookupd
	}
	return unknown
}

// clusterAt returns the cluster ID of the replica at the given address, or "" if the ID is unknown.
// The second result reports whether that replica is of another cluster than own, and has seen an
// nsqlookupd at the address where this replica now listens.
func (f Finder) clusterAt(ctx context.Context, address netip.AddrPort, own string) (id string, replacesThis bool) {
	client := newClient(f.Host)
	defer client.CloseIdleConnections()
	var status struct {
		ClusterID string           `json:"cluster_id"`
		Replaces  []netip.AddrPort `json:"replaces"`
	}
	if get(ctx, client, address, "/cluster/status", statusTimeout, &status) != nil {
		return "", false
	}
	if status.ClusterID == own {
		return own, false
	}
	return status.ClusterID, slices.ContainsFunc(status.Replaces, func(a netip.AddrPort) bool {
		return int(a.Port()) == f.Port && f.programAt(ctx, client, a) == self
	})
}
