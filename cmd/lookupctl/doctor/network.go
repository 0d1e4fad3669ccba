package doctor

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	dialTimeout = 2 * time.Second
	// pings is the number of UDP pings to try, because some may be lost.
	pings       = 4
	pingTimeout = 500 * time.Millisecond
)

// Ask probes the replica at a base URL with a request that needs no authentication.
func Ask(ctx context.Context, client *http.Client, base string) Response {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/ping", nil)
	if err != nil {
		return Response{Err: err}
	}
	resp, err := client.Do(req)
	if err != nil {
		return Response{Err: err}
	}
	_ = resp.Body.Close()
	var a Response
	if said, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		a.Ahead = said.Sub(time.Now().Truncate(time.Second))
	}
	if resp.TLS != nil && len(resp.TLS.PeerCertificates) > 0 {
		v := certs.Chains(resp.TLS.VerifiedChains).Validity(time.Now())
		if len(resp.TLS.VerifiedChains) == 0 {
			v = certs.ChainsOf(resp.TLS.PeerCertificates[0], resp.TLS.PeerCertificates[1:]).LikelyValidity(time.Now())
		}
		a.From, a.Until, a.ExpiringCA = v.From, v.Until, v.ExpiringCA
	}
	return a
}

// checkJoin probes every address in -join.
func (m machine) checkJoin(ctx context.Context) []Finding {
	found := await.Map(m.Join, func(seed string) []Finding { return m.checkSeed(ctx, seed) })
	return slices.Concat(found...)
}

// checkSeed probes one -join entry, which may resolve to several replicas.
func (m machine) checkSeed(ctx context.Context, seed string) (found []Finding) {
	host, port, err := net.SplitHostPort(seed)
	if err != nil {
		host, port = strings.Trim(seed, "[]"), "4163" // The daemon has the same default.
	}
	ips, err := m.host.LookupHost(ctx, host)
	if err != nil {
		return []Finding{{
			Severity: api.Problem,
			What:     "a -join hostname does not resolve on this machine: " + host,
			Why:      "the replica cannot find its cluster through that name",
			Do:       "correct the name, or add it to DNS",
		}}
	}
	for _, ip := range ips {
		address := net.JoinHostPort(ip, port)
		if m.isOwn(address) {
			continue
		}
		conn, err := m.dial(ctx, address)
		if err != nil {
			found = append(found, Finding{
				Severity: api.Warning,
				What:     fmt.Sprintf("a -join address does not respond: %s (%s): %v", address, seed, err),
				Why:      "this replica cannot join the cluster through that address",
				Do: "start the replica at that address; " +
					"if it is already running, open its ports 4162 (TCP) and 4163 (TCP and UDP) to this machine, " +
					"in the firewall and with its -cluster-address and -gossip-address",
			})
			continue
		}
		_ = conn.Close()
		found = append(found, m.checkAdmission(ctx, ip, address, seed)...)
		_, httpPort, _ := net.SplitHostPort(m.HTTPAddress)
		if a := Ask(ctx, m.plainClient(), "http://"+net.JoinHostPort(ip, httpPort)); a.Err == nil {
			found = append(found, checkClock(seed, a.Ahead)...)
		}
	}
	return found
}

// plainClient returns an HTTP client that neither reuses connections nor follows redirects.
func (m machine) plainClient() *http.Client {
	return &http.Client{
		Transport:     &http.Transport{DialContext: m.host.DialContext, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func (m machine) dial(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return m.host.DialContext(ctx, "tcp", address)
}

// ping is a gossip ping addressed to any node (hashicorp/memberlist, net.go): the message type 0,
// followed by {"SeqNo": 1, "Node": ""} in MessagePack.
const ping = "\x00\x82\xa5SeqNo\x01\xa4Node\xa0"

// respondsToPing reports whether the gossip port at the given address responds to a UDP ping
// packet.
func (m machine) respondsToPing(ctx context.Context, address string, packet []byte) bool {
	c, err := m.host.DialContext(ctx, "udp", address)
	if err != nil {
		return false
	}
	defer func() { _ = c.Close() }()
	for i := 0; i < pings && ctx.Err() == nil; i++ {
		until := time.Now().Add(pingTimeout)
		if end, limited := ctx.Deadline(); limited && end.Before(until) {
			until = end
		}
		_ = c.SetReadDeadline(until)
		_, _ = c.Write(packet)
		if n, err := c.Read(make([]byte, 1500)); err == nil && n > 0 {
			return true
		}
	}
	return false
}

// checkClock returns a warning if the named replica's clock is too far from this machine's.
func checkClock(name string, ahead time.Duration) []Finding {
	if ahead.Abs() <= findings.MaxClockSkew {
		return nil
	}
	word := "ahead"
	if ahead < 0 {
		word = "behind"
	}
	return []Finding{{
		Severity: api.Warning,
		What: fmt.Sprintf("a replica's clock differs from this machine's: %s is %s %s",
			name, ahead.Abs().Round(time.Second), word),
		Why: "certificates and tokens expire at the wrong time, and log timestamps do not line up",
		Do:  "synchronize the clocks of both machines, for example with chrony",
	}}
}
