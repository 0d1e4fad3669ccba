package doctor

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

const (
	dialWait = 2 * time.Second
	// pings is how many packets are sent, because the network may lose some.
	pings    = 4
	pingWait = 500 * time.Millisecond
)

// Ask sends a replica, at a base URL, an HTTP request that needs no permission.
func Ask(ctx context.Context, client *http.Client, base string) Answer {
	ctx, cancel := context.WithTimeout(ctx, dialWait)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/ping", nil)
	if err != nil {
		return Answer{Err: err}
	}
	resp, err := client.Do(req)
	if err != nil {
		return Answer{Err: err}
	}
	_ = resp.Body.Close()
	var a Answer
	if said, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		a.Ahead = said.Sub(time.Now().Truncate(time.Second))
	}
	if resp.TLS != nil && len(resp.TLS.PeerCertificates) > 0 {
		a.From = resp.TLS.PeerCertificates[0].NotBefore
		a.Until = resp.TLS.PeerCertificates[0].NotAfter
	}
	return a
}

// join looks for the replicas of -join.
func (m machine) join(ctx context.Context) []Finding {
	found := make([][]Finding, len(m.Join))
	var wg sync.WaitGroup
	for i, seed := range m.Join {
		wg.Go(func() { found[i] = m.seed(ctx, seed) })
	}
	wg.Wait()
	return slices.Concat(found...)
}

// seed looks for the replicas of one address of -join. A name may have the addresses of several.
func (m machine) seed(ctx context.Context, seed string) (found []Finding) {
	host, port, err := net.SplitHostPort(seed)
	if err != nil {
		host, port = strings.Trim(seed, "[]"), "4163" // as the replica does
	}
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return []Finding{{
			Severity: api.Problem,
			What:     fmt.Sprintf("the name %s in -join has no IP address on this machine", host),
			Why:      "the replica does not find its cluster there",
			Do:       "correct the name, or add it to DNS",
		}}
	}
	for _, ip := range ips {
		address := net.JoinHostPort(ip, port)
		if m.isOwn(address) {
			continue
		}
		if err := dial(ctx, address); err != nil {
			found = append(found, Finding{
				Severity: api.Warning,
				What:     fmt.Sprintf("nothing answers at %s of -join (%s): %v", address, seed, err),
				Why:      "if a replica runs there, this one cannot join it",
				Do:       "start that replica, or let this machine reach its ports 4162 (TCP) and 4163 (TCP and UDP)",
			})
			continue
		}
		found = append(found, m.lockedOut(ctx, ip, address, seed)...)
		_, httpPort, _ := net.SplitHostPort(m.HTTPAddress)
		if a := Ask(ctx, plainClient(), "http://"+net.JoinHostPort(ip, httpPort)); a.Err == nil {
			found = append(found, skew(seed, a.Ahead)...)
		}
	}
	return found
}

// plainClient returns a client that keeps no connection, and follows no redirect.
func plainClient() *http.Client {
	return &http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func dial(ctx context.Context, address string) error {
	c, err := (&net.Dialer{Timeout: dialWait}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return c.Close()
}

// ping is a message of gossip for any node (hashicorp/memberlist, net.go): the type 0, and in
// MessagePack {"SeqNo": 1, "Node": ""}.
const ping = "\x00\x82\xa5SeqNo\x01\xa4Node\xa0"

// answersPing reports whether the gossip at an address answers a packet with a ping by UDP.
func answersPing(ctx context.Context, address string, packet []byte) bool {
	c, err := new(net.Dialer).DialContext(ctx, "udp", address)
	if err != nil {
		return false
	}
	defer func() { _ = c.Close() }()
	for i := 0; i < pings && ctx.Err() == nil; i++ {
		until := time.Now().Add(pingWait)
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

// skew returns a warning if another clock differs from that of this machine.
func skew(name string, ahead time.Duration) []Finding {
	if ahead.Abs() <= findings.MaxClockSkew {
		return nil
	}
	word := "ahead of"
	if ahead < 0 {
		word = "behind"
	}
	return []Finding{{
		Severity: api.Warning,
		What: fmt.Sprintf("the clock of %s is %s %s that of this machine",
			name, ahead.Abs().Round(time.Second), word),
		Why: "certificates and tokens begin and end at the wrong time, and logs cannot be compared",
		Do:  "synchronize the clocks of both machines, for example with chrony",
	}}
}
