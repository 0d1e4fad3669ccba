package httpapi

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/listen/connset"
)

// conns tracks every connection of a Server from accept to the end of its last goroutine. net/http does not do that.
// Its Shutdown waits five seconds for a connection that has sent nothing, and not for the goroutines of connections
// that it closes.
type conns struct {
	all    connset.Set[net.Conn]
	unused connset.Set[net.Conn] // those from which no request has been read

	// lingering holds the sockets whose input clientConn.Close is discarding.
	lingering connset.Set[net.Conn]
}

// onState follows http.Server.ConnState. net/http calls that with StateNew in the goroutine that accepts, and with
// StateClosed at the end of the connection's own goroutine. A hijacked connection is a longPoll, which removes it.
func (c *conns) onState(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		c.all.Add(conn)
		if !c.unused.Add(conn) {
			_ = conn.Close() // no client waits for an answer there
		}
	case http.StateActive:
		c.unused.Remove(conn)
	case http.StateClosed:
		c.unused.Remove(conn)
		c.all.Remove(conn)
	}
}

// finish waits until the context ends, or every connection has been closed. Call it when no listener accepts any more.
func (c *conns) finish(ctx context.Context) {
	c.all.Seal()
	select {
	case <-c.all.Drained():
	case <-ctx.Done():
	}
}

// cut closes all connections, waits for their goroutines, for d at most, and returns how many have not ended.
func (c *conns) cut(d time.Duration) int {
	c.all.Close()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-c.all.Drained():
	case <-timer.C:
	}
	return c.all.Len()
}
