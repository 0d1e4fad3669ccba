package channelcheck

import "net/netip"

// Session is an nsqd's connection. It has the same methods as tcpproto.Session.
type Session interface {
	Register(topic, channel string) (pending bool, err error)
	Unregister(topic, channel string) (pending bool, err error)
	Ping()
	Close()
	Detach()
}

// connection is the session of an nsqd that is connected to this replica.
type connection struct {
	Session
	check *Check
	from  netip.Addr
}

// Track includes an nsqd in the result of ConnectedFrom while its session lasts. remoteAddress is the
// host:port from which it has connected. The caller must use the returned Session.
func (c *Check) Track(remoteAddress string, s Session) Session {
	from, err := netip.ParseAddrPort(remoteAddress)
	if err != nil {
		return s
	}
	conn := &connection{Session: s, check: c, from: from.Addr().Unmap()}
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

// ConnectedFrom returns the IP address of each nsqd that is connected to this replica.
func (c *Check) ConnectedFrom() []netip.Addr {
	var addresses []netip.Addr
	for key := range c.connections.Range {
		addresses = append(addresses, key.(*connection).from)
	}
	return addresses
}
