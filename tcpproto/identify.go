package tcpproto

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// MaxBody is the maximum size of an IDENTIFY body in bytes.
const MaxBody = 65536

// Greeting is the JSON response to IDENTIFY. The fields are in alphabetical order, because
// nsqlookupd marshals a map (nsqio/nsq, nsqlookupd/lookup_protocol_v1.go).
type Greeting struct {
	BroadcastAddress string `json:"broadcast_address"`
	Hostname         string `json:"hostname"`
	HTTPPort         int    `json:"http_port"`
	TCPPort          int    `json:"tcp_port"`
	// Version is the nsqlookupd version that raftlookupd is compatible with.
	Version string `json:"version"`
}

// httpAddress returns this replica's HTTP address.
func (g Greeting) httpAddress() string {
	return net.JoinHostPort(g.BroadcastAddress, strconv.Itoa(g.HTTPPort))
}

func (g Greeting) frame() []byte {
	b, _ := json.Marshal(g) // Marshaling strings and integers cannot fail.
	return frame(string(b))
}

// identity is the body of IDENTIFY. It declares every field that nsqlookupd v1.3.0 knows, even the
// unused remote_address, so that a value of the wrong type is rejected in the same way
// (nsqlookupd/registration_db.go).
type identity struct {
	RemoteAddress    string        `json:"remote_address"`
	Hostname         string        `json:"hostname"`
	BroadcastAddress string        `json:"broadcast_address"`
	TCPPort          int           `json:"tcp_port"`
	HTTPPort         int           `json:"http_port"`
	Version          string        `json:"version"`
	TopologyZone     lenientString `json:"topology_zone"`
	TopologyRegion   lenientString `json:"topology_region"`
}

// lenientString ignores JSON that is not a string. nsqlookupd v1.3.0 does not know the topology fields, so it
// accepts an nsqd with any value in them.
type lenientString string

func (s *lenientString) UnmarshalJSON(b []byte) error {
	_ = json.Unmarshal(b, (*string)(s))
	return nil
}

func (c *conn) identify() ([]byte, *protocolError) {
	if c.session != nil {
		return nil, fatal(codeInvalid, "cannot IDENTIFY again", nil)
	}
	body, perr := c.readBody()
	if perr != nil {
		return nil, perr
	}
	info, perr := decodeIdentity(body)
	if perr != nil {
		return nil, perr
	}
	info.RemoteAddress = c.remote
	c.srv.log.Info("IDENTIFY", "client", c.remote, "address", printable(info.BroadcastAddress),
		"tcp", info.TCPPort, "http", info.HTTPPort, "version", printable(info.Version))
	if c.isAbandoned() {
		return c.srv.greeting, nil
	}
	session, err := c.srv.cfg.Open(info, c.evict, func() time.Duration { return host.PeerSilence(c.nc) })
	if err != nil {
		return nil, fatal(codeUnavailable, "IDENTIFY not accepting nsqds right now", err)
	}
	c.session = session
	c.checkAddress(info)
	// As with nsqlookupd, an identified nsqd may stay idle indefinitely.
	_ = c.nc.SetReadDeadline(time.Time{})
	return c.srv.greeting, nil
}

// finWait is how long isAbandoned waits for the end of a stream that the kernel may already have.
const finWait = 10 * time.Millisecond

// isAbandoned reports whether the client has closed the connection after IDENTIFY, without waiting for the
// response. It gets no session, which would stay listed for the grace period. An nsqd leaves such a connection
// behind each time that it dials a paused replica.
func (c *conn) isAbandoned() bool {
	if !host.PeerClosed(c.nc) && !c.srv.cfg.Paused(c.responses.confirmed) {
		return false
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(finWait))
	_, err := c.in.Peek(1)
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// checkAddress logs a warning, at most once a day, if an nsqd announces an address that consumers
// cannot reach. An nsqd on this machine is allowed to announce a loopback address.
func (c *conn) checkAddress(info fsm.ProducerInfo) {
	fault := hostaddr.Fault(info.BroadcastAddress)
	from := hostaddr.HostOf(c.remote)
	if fault == "" {
		return
	}
	if hostaddr.IsLoopback(info.BroadcastAddress) &&
		(hostaddr.IsLoopback(from) || from == hostaddr.HostOf(c.nc.LocalAddr().String())) {
		return
	}
	if _, ok := c.srv.unreachable.Pass(time.Now(), from+" "+info.Producer().String()); ok {
		c.srv.log.Warn("consumers cannot reach this nsqd: start it with another -broadcast-address", "client", c.remote,
			"hostname", printable(info.Hostname), "broadcast_address", printable(info.BroadcastAddress),
			"reason", fault)
	}
}

func (c *conn) readBody() ([]byte, *protocolError) {
	var head [4]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return nil, readFailure("body size", err)
	}
	size := int32(binary.BigEndian.Uint32(head[:]))
	if size < 0 || size > MaxBody {
		text := fmt.Sprintf("IDENTIFY body size %d is not between 0 and %d", size, MaxBody)
		return nil, fatal(codeBadBody, text, nil)
	}
	// Allocate as the bytes arrive, because the announced size cannot be trusted.
	body, err := io.ReadAll(io.LimitReader(c.in, int64(size)))
	if err == nil && len(body) < int(size) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, readFailure("body", err)
	}
	return body, nil
}

func decodeIdentity(body []byte) (fsm.ProducerInfo, *protocolError) {
	var id identity
	if err := json.Unmarshal(body, &id); err != nil {
		return fsm.ProducerInfo{}, fatal(codeBadBody, "IDENTIFY failed to decode JSON body", err)
	}
	if id.BroadcastAddress == "" || id.TCPPort == 0 || id.HTTPPort == 0 || id.Version == "" {
		return fsm.ProducerInfo{}, fatal(codeBadBody, "IDENTIFY missing fields", nil)
	}
	return fsm.ProducerInfo{
		Hostname:         id.Hostname,
		BroadcastAddress: id.BroadcastAddress,
		TCPPort:          id.TCPPort,
		HTTPPort:         id.HTTPPort,
		Version:          id.Version,
		TopologyZone:     string(id.TopologyZone),
		TopologyRegion:   string(id.TopologyRegion),
	}, nil
}

// readFailure returns the error for a part of IDENTIFY that could not be read.
func readFailure(part string, err error) *protocolError {
	text := "IDENTIFY failed to read " + part
	if errors.Is(err, os.ErrDeadlineExceeded) {
		text += ": " + identifyLimit
	}
	return fatal(codeBadBody, text, err)
}
