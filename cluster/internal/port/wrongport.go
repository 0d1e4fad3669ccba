package port

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/listen/wrongport"
)

// wrongPortTimeout bounds each attempt to find out what listens at an address.
const wrongPortTimeout = time.Second

// defaultGossipHint is the advice when the replica does not tell its gossip address.
const defaultGossipHint = "gossip is on port 4163 unless -gossip-address says otherwise"

// WrongPort finds out what listens at an address (host:port) where no gossip answers. It returns
// that, and which address to join instead, or "" if it finds nothing. It opens up to three
// connections, and may block for three seconds.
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
		return fmt.Sprintf("%s is %s, no gossip port: %s", address, kind, defaultGossipHint)
	}
	return fmt.Sprintf("%s is %s, no gossip port: join %s", address, kind, gossip)
}

// WrongPorts returns the results of WrongPort for several addresses in one text. It checks them at the same time.
func (p *Port) WrongPorts(ctx context.Context, addresses []string) string {
	found := make([]string, min(len(addresses), gossip.MaxSeeds))
	var wg sync.WaitGroup
	for i := range found {
		wg.Go(func() { found[i] = p.WrongPort(ctx, addresses[i]) })
	}
	wg.Wait()
	var all []string
	for _, text := range found {
		if text != "" {
			all = append(all, text)
		}
	}
	return strings.Join(all, "; ")
}

// httpAt reports whether an HTTP server listens at an address, and returns the gossip address of
// its replica if it has one.
func (p *Port) httpAt(ctx context.Context, address string) (gossip string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, wrongPortTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/cluster/status", nil)
	if err != nil {
		return "", false
	}
	transport := &http.Transport{DialContext: p.host.DialContext, DisableKeepAlives: true}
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

// clusterPortAt reports whether an address is a cluster port, and returns the gossip address of its replica.
func (p *Port) clusterPortAt(ctx context.Context, address string) (gossip string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, wrongPortTimeout)
	defer cancel()
	said, err := p.Probe(ctx, "", address)
	return said.Gossip, err == nil || strings.Contains(err.Error(), rejectedPrefix)
}

// nsqAt returns which program of NSQ listens at an address, by its answer to a PING of nsqlookupd's
// TCP protocol. It returns "" if none does.
func (p *Port) nsqAt(ctx context.Context, address string) string {
	ctx, cancel := context.WithTimeout(ctx, wrongPortTimeout)
	defer cancel()
	c, err := p.host.DialContext(ctx, "tcp", address)
	if err != nil {
		return ""
	}
	defer func() { _ = c.Close() }()
	deadline, _ := ctx.Deadline()
	_, sent := io.WriteString(c, "  V1PING\n")
	if errors.Join(sent, c.SetReadDeadline(deadline)) != nil {
		return ""
	}
	answer := make([]byte, 10)
	n, _ := io.ReadAtLeast(c, answer, 6)
	switch got := string(answer[:n]); {
	case got == "\x00\x00\x00\x02OK":
		return "the port of a lookupd for nsqds"
	case strings.HasPrefix(got, "\x00\x00\x00\x12\x00\x00"): // an error in a frame of nsqd (nsqio/nsq, nsqd/tcp.go)
		return "the port of an nsqd for clients"
	}
	return ""
}

// describeForeign returns what has opened a connection to the cluster port, by its first two bytes. It returns "" for a
// greeting of any version.
func describeForeign(kind, version byte) string {
	const here = "; this is the cluster port, for replicas only"
	switch {
	case kind >= 'A' && kind <= 'Z' && version >= 'A' && version <= 'Z':
		return "an HTTP request" + here
	case kind == ' ' && version == ' ':
		return "an nsqd or another client of nsqlookupd's TCP protocol" + here + ": nsqds use the port of -tcp-address"
	case kind == 0x16 && version == 3:
		return "a TLS handshake" + here + ": to accept replicas with TLS, start this one with -cluster-tls=prefer"
	case kind < ' ' || kind == 244: // memberlist's types of messages
		return "gossip, or no replica" + here + ": -join takes the port of -gossip-address"
	case version >= ' ':
		return "no replica" + here
	}
	return ""
}
