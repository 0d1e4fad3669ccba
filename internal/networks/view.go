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

// Client is what is known of a client that asks for nsqds.
type Client struct {
	Remote string // host:port from which it has connected
	// Zone and Region are where the client says that it is. If both are "", those of its network count.
	Zone, Region string
	// Nearest leaves out far nsqds as long as so many nearer ones remain. 0 lists all.
	Nearest int
}

// place is where a client or an nsqd is. A text is "" if it is not known.
type place struct{ zone, region string }

// The distances between two places.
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

// view is how a client sees nsqds. The zero value shows all as they are.
type view struct {
	from    place
	nearest int
	all     *[]Network // for the places of nsqds; nil if from is not known
	through *Network   // whose addresses are used; nil for none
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
		v.nearest, v.all = c.Nearest, all
	}
	return v
}

// translatingView returns a view that only translates addresses for the client at remote.
func (f *File) translatingView(remote string) view {
	return view{through: find(f.Current(), remote).translates()}
}

// translates returns n if it has addresses, and otherwise nil.
func (n *Network) translates() *Network {
	if n == nil || len(n.reach) == 0 {
		return nil
	}
	return n
}

// find returns the smallest network that has the address, which is an IP address with or without a
// port. It returns nil if there is none.
func find(all *[]Network, address string) *Network {
	if all == nil || len(*all) == 0 {
		return nil
	}
	withPort, err := netip.ParseAddrPort(address) // first, because errors allocate, and those of clients have a port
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

// placeOf returns the place that an nsqd announces. Without one it returns that of the network of the nsqd's broadcast
// address, or else of its connection. nsqd 1.3.0 announces none.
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

// translate gives an nsqd the address at which clients in the network reach it.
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
// their addresses. It modifies all. nsqd returns the ProducerInfo inside an element.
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

// Announced returns the name in /topic/tombstone of the nsqd that a client knows as node. The
// client has that from a listing with the addresses of its network. nsqds are those of the
// registry; they are not asked for if the network has no addresses.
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
