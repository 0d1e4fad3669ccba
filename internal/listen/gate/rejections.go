package gate

import (
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/logging"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

type Networks []netip.Prefix

// Contains reports whether any of the networks contains the address.
func (n Networks) Contains(address netip.Addr) bool {
	return slices.ContainsFunc(n, func(p netip.Prefix) bool { return hostaddr.Contains(p, address) })
}

// AddressOf returns the IP address of one end of a connection, or the zero Addr if it has none.
func AddressOf(end net.Addr) netip.Addr {
	address, _ := netip.ParseAddrPort(end.String())
	return address.Addr().Unmap()
}

// CloseWrite half-closes a connection, or returns ENOTSUP if the connection does not support that.
func CloseWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return syscall.ENOTSUP
}

// Rejections counts the rejected connections of a port, and logs at most one per minute for each
// client address.
type Rejections struct {
	port string
	log  *slog.Logger
	// family is labeled with the listener and the rule.
	family *counters.Family
	// listener is the value of the listener label.
	listener string
	counters *counters.Set
	lines    logging.Repeats
}

// NewRejections returns the Rejections of a port. portName names the port in the log. The counter
// family must be counters.Limits or counters.Handshakes.
func NewRejections(portName string, log *slog.Logger, c *counters.Set, family *counters.Family) *Rejections {
	listener, _, _ := strings.Cut(strings.ToLower(portName), " ")
	return &Rejections{
		port:     portName,
		log:      log,
		family:   family,
		listener: listener,
		counters: c,
	}
}

// Add counts a rejected connection under the rule's name. It logs the reason, unless the same
// address was logged within the last minute.
func (r *Rejections) Add(client net.Addr, rule, reason string) {
	r.counters.Add(r.family, r.listener, rule)
	if skipped, ok := r.lines.Pass(time.Now(), AddressOf(client).String()); ok {
		r.log.Warn(r.port+": refused a connection", "client", client.String(), "reason", reason, "left_out", skipped)
	}
}
