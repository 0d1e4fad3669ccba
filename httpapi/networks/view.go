package networks

import (
	"iter"
	"net/netip"
	"strconv"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

// nodeName returns the name that /topic/tombstone uses for the nsqd.
func nodeName(n fsm.ProducerInfo) string { return n.BroadcastAddress + ":" + strconv.Itoa(n.HTTPPort) }

// Client describes a client that requests a list of nsqds.
type Client struct {
	// Remote is the client's host:port.
	Remote string
	// Zone and Region are the location that the client reports. If both are empty, the location of
	// its network is used.
	Zone, Region string
	// Nearest, if not 0, is the number of nsqds that the client needs. More distant nsqds are
	// omitted, provided that at least this many nearer nsqds remain.
	Nearest int
}

// place is the location of a client or an nsqd. An empty field is unknown.
type place struct{ zone, region string }

const (
	sameZone = iota
	sameRegion
	elsewhere
	distances
)

// distance returns how far p is from o. Zones with the same name in two regions are different zones.
func (p place) distance(o place) int {
	switch {
	case p.zone != "" && p.zone == o.zone && (p.region == o.region || p.region == "" || o.region == ""):
		return sameZone
	case p.region != "" && p.region == o.region:
		return sameRegion
	}
	return elsewhere
}

// view describes how a client sees nsqds. The zero value changes nothing.
type view struct {
	from    place
	nearest int
	// The all field holds every network, for locating nsqds. It is nil if the client's location is
	// unknown.
	all *[]Network
	// The through field is the network whose address translations apply, or nil.
	through *Network
}

// view returns how a client sees nsqds in lookups.
func (f *File) view(c Client) view {
	all := f.Current()
	own := find(all, c.Remote)
	v := view{from: place{c.Zone, c.Region}, through: own.translates()}
	if v.from == (place{}) && own != nil {
		v.from = place{own.Zone, own.Region}
	}
	if v.from != (place{}) {
		v.nearest = c.Nearest
		v.all = all
	}
	return v
}

// translatingView returns a view that only translates addresses for the client with the given
// remote address.
func (f *File) translatingView(remote string) view {
	return view{through: find(f.Current(), remote).translates()}
}

// translates returns n if it has address translations, and nil otherwise.
func (n *Network) translates() *Network {
	if n == nil || len(n.reach) == 0 {
		return nil
	}
	return n
}

// find returns the smallest network that contains address, or nil. address is an IP address with an
// optional port.
func find(all *[]Network, address string) *Network {
	if all == nil || len(*all) == 0 {
		return nil
	}
	// Try with a port first, because client addresses have one and a parse error allocates.
	withPort, err := netip.ParseAddrPort(address)
	ip := withPort.Addr()
	if err != nil {
		ip, _ = netip.ParseAddr(address)
	}
	for i := range *all {
		if n := &(*all)[i]; hostaddr.Contains(n.prefix, ip) {
			return n
		}
	}
	return nil
}

// placeOf returns the location that an nsqd announces. If it announces none, as with nsqd 1.3.0,
// placeOf uses the network that contains its broadcast address, or else the one that contains its
// remote address.
func (v view) placeOf(n *fsm.ProducerInfo) place {
	if p := (place{n.TopologyZone, n.TopologyRegion}); p != (place{}) {
		return p
	}
	own := find(v.all, n.BroadcastAddress)
	if own == nil {
		own = find(v.all, n.RemoteAddress)
	}
	if own == nil {
		return place{}
	}
	return place{own.Zone, own.Region}
}

// translate rewrites an nsqd's address to the one that clients in this network can reach.
func (n *Network) translate(d *fsm.ProducerInfo) {
	host := sameHost(d.BroadcastAddress)
	if to, ok := n.reach[endpoint{host: host}]; ok {
		d.BroadcastAddress = to.host
	}
	for _, port := range []*int{&d.TCPPort, &d.HTTPPort} {
		if to, ok := n.reach[endpoint{host, *port}]; ok {
			d.BroadcastAddress, *port = to.host, to.port
		}
	}
}

// arrange sorts nsqds by distance, omits the distant ones if the view asks for that, and translates
// their addresses. It modifies the slice in place. The nsqd function returns the ProducerInfo
// inside an element.
func arrange[T any](v view, all []T, nsqd func(*T) *fsm.ProducerInfo) []T {
	if v.from != (place{}) {
		var at [distances][]T
		for i := range all {
			d := v.from.distance(v.placeOf(nsqd(&all[i])))
			at[d] = append(at[d], all[i])
		}
		all = all[:0]
		for _, group := range at {
			if all = append(all, group...); v.nearest > 0 && len(all) >= v.nearest {
				break
			}
		}
	}
	if v.through != nil {
		for i := range all {
			v.through.translate(nsqd(&all[i]))
		}
	}
	return all
}

// Announced reverses the address translation for /topic/tombstone. The remote argument is the
// client's address, and node is the name that the client saw in a listing. The result is the name
// that the nsqd announced. The nsqds iterator is used only if the client's network has
// translations.
func (f *File) Announced(remote, node string, nsqds iter.Seq[fsm.ProducerInfo]) string {
	through := find(f.Current(), remote).translates()
	if through == nil {
		return node
	}
	for n := range nsqds {
		announced := nodeName(n)
		if through.translate(&n); nodeName(n) == node {
			return announced
		}
	}
	return node
}
