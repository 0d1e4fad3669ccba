package port

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/listen/wrongport"
)

// wrongPortTimeout bounds each attempt to identify what listens at an address.
const wrongPortTimeout = time.Second

// defaultGossipHint is the advice to give when the replica's gossip address is unknown.
const defaultGossipHint = "gossip is on port 4163 unless -gossip-address changes it"

// WrongPort identifies the service at a join address (host:port) from which gossip gets no
// response. The result is a message that names the service and the address to join instead, or ""
// if the service is not recognized. WrongPort opens up to three connections and may block for three
// seconds.
func (p *Port) WrongPort(ctx context.Context, address string) string {
	kind, gossip := "", ""
	if is, ok := p.httpAt(ctx, address); ok {
		kind, gossip = "an HTTP port", is
	} else if is, ok := p.clusterPortAt(ctx, address); ok {
		kind, gossip = "the cluster port of a replica", is
	} else {
		kind = p.nsqAt(ctx, address)
	}
	switch {
	case kind == "":
		return ""
	case gossip == "":
		return fmt.Sprintf("%s is %s, not a gossip port: %s", address, kind, defaultGossipHint)
	}
	return fmt.Sprintf("%s is %s, not a gossip port: join %s", address, kind, gossip)
}

// WrongPorts runs WrongPort on several addresses concurrently, and joins the messages.
func (p *Port) WrongPorts(ctx context.Context, addresses []string) string {
	addresses = addresses[:min(len(addresses), gossip.MaxSeeds)]
	found := await.Map(addresses, func(address string) string { return p.WrongPort(ctx, address) })
	return strings.Join(slices.DeleteFunc(found, func(text string) bool { return text == "" }), "; ")
}

// httpAt reports whether an HTTP server listens at an address. If the server is a replica, httpAt
// also returns that replica's gossip address.
func (p *Port) httpAt(ctx context.Context, address string) (gossip string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, wrongPortTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/cluster/status", nil)
	if err != nil {
		return "", false
	}
	transport := &http.Transport{
		// net/http lets a dial outlive its request, so bind the dial to this call's context.
		DialContext: func(_ context.Context, network, address string) (net.Conn, error) {
			return p.Host.DialContext(ctx, network, address)
		},
		DisableKeepAlives: true,
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "", false
	}
	defer func() { _ = resp.Body.Close() }()
	var s struct {
		api.Status
		Message string `json:"message"`
	}
	if json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&s) != nil {
		return "", true
	}
	return s.Addresses.Gossip, s.Message != wrongport.Code
}

// clusterPortAt reports whether an address is a replica's cluster port, and returns that replica's
// gossip address.
func (p *Port) clusterPortAt(ctx context.Context, address string) (gossip string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, wrongPortTimeout)
	defer cancel()
	hello, err := p.Probe(ctx, "", address)
	return hello.Gossip, err == nil || strings.Contains(err.Error(), rejectedPrefix)
}

// nsqAt identifies the NSQ service at an address by its response to a PING in nsqlookupd's TCP
// protocol. The result is "" for any other service.
func (p *Port) nsqAt(ctx context.Context, address string) string {
	ctx, cancel := context.WithTimeout(ctx, wrongPortTimeout)
	defer cancel()
	c, err := p.Host.DialContext(ctx, "tcp", address)
	if err != nil {
		return ""
	}
	defer func() { _ = c.Close() }()
	deadline, _ := ctx.Deadline()
	_, sent := io.WriteString(c, "  V1PING\n")
	if errors.Join(sent, c.SetReadDeadline(deadline)) != nil {
		return ""
	}
	response := make([]byte, 10)
	n, _ := io.ReadAtLeast(c, response, 6)
	switch got := string(response[:n]); {
	case got == "\x00\x00\x00\x02OK":
		return "the TCP port of a lookupd"
	// This is the header of nsqd's error frame for a bad protocol (nsqio/nsq, nsqd/tcp.go).
	case strings.HasPrefix(got, "\x00\x00\x00\x12\x00\x00"):
		return "the TCP port of an nsqd"
	}
	return ""
}

// describeForeign guesses from a connection's first two bytes what kind of client has reached the
// cluster port by mistake. The result is "" for a handshake of any version.
func describeForeign(kind, version byte) string {
	const here = ", but this is the cluster port, which is only for replicas"
	switch {
	case kind >= 'A' && kind <= 'Z' && version >= 'A' && version <= 'Z':
		return "an HTTP request" + here
	case kind == ' ' && version == ' ':
		return "an nsqd or another client of nsqlookupd's TCP protocol" + here + ": point nsqd at the -tcp-address port"
	case kind == 0x16 && version == 3:
		return "a TLS handshake" + here + ": to accept TLS, start this replica with -cluster-tls=prefer"
	// These are memberlist's message types.
	case kind < ' ' || kind == 244:
		return "gossip or another protocol" + here + ": -join takes the -gossip-address port"
	case version >= ' ':
		return "an unknown protocol" + here
	}
	return ""
}
