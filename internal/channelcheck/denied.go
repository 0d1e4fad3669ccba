package channelcheck

import (
	"context"
	"maps"
	"net/netip"
	"slices"
)

// Nsqd describes a connected nsqd.
type Nsqd struct {
	// Name is the nsqd's broadcast address and TCP port.
	Name     string
	Hostname string
	// RemoteAddress is the host:port from which the nsqd has connected.
	RemoteAddress string
}

// connection is the session of an nsqd that is connected to this replica.
type connection struct {
	Session
	check *Check
	info  Nsqd
	from  netip.Addr
}

// Track includes an nsqd in the result of Denied while its session lasts, if the auth file would reject
// its requests. The caller must use the returned Session.
func (c *Check) Track(info Nsqd, s Session) Session {
	from, err := netip.ParseAddrPort(info.RemoteAddress)
	if c.cfg.IsDenied == nil || err != nil {
		return s
	}
	conn := &connection{Session: s, check: c, info: info, from: from.Addr().Unmap()}
	c.connections.Store(conn, nil)
	return conn
}

func (c *connection) Close() {
	c.check.connections.Delete(c)
	c.Session.Close()
}

func (c *connection) Detach() {
	c.check.connections.Delete(c)
	c.Session.Detach()
}

// checkDenied logs a warning for each nsqd that has newly been found to lack the read permission.
func (c *Check) checkDenied(ctx context.Context) {
	denied := c.findDenied(ctx)
	before := c.Denied()
	for _, nsqd := range denied {
		if _, known := slices.BinarySearch(before, nsqd); !known {
			c.cfg.Logger.Warn("an nsqd will be unable to fetch the channels of new topics",
				"nsqd", nsqd, "reason", rejected.text)
		}
	}
	c.denied.Store(&denied)
}

// findDenied describes the nsqds whose addresses may not read, in sorted order. It skips what looks like
// the address of a proxy, because the nsqd's HTTP requests may come from another one.
func (c *Check) findDenied(ctx context.Context) []string {
	nsqdsAt := make(map[netip.Addr][]Nsqd)
	for key := range c.connections.Range {
		conn := key.(*connection)
		nsqdsAt[conn.from] = append(nsqdsAt[conn.from], conn.info)
	}
	maps.DeleteFunc(nsqdsAt, func(from netip.Addr, nsqds []Nsqd) bool {
		isOtherMachine := func(nsqd Nsqd) bool { return nsqd.Hostname != nsqds[0].Hostname }
		return slices.ContainsFunc(nsqds, isOtherMachine) || !c.cfg.IsDenied(ctx, from)
	})
	if len(nsqdsAt) == 0 || (c.cfg.SharedName != nil && c.cfg.SharedName()) {
		return nil
	}
	var denied []string
	for from, nsqds := range nsqdsAt {
		for _, nsqd := range nsqds {
			denied = append(denied, nsqd.Name+" (connected from "+from.String()+")")
		}
	}
	slices.Sort(denied)
	return slices.Compact(denied)
}

// Denied describes the connected nsqds whose requests the auth file would reject, in sorted order. The
// caller must not change the result.
func (c *Check) Denied() []string {
	if c == nil || c.denied.Load() == nil {
		return nil
	}
	return *c.denied.Load()
}
