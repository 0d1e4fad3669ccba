package client

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// DefaultPort is the HTTP port of nsqlookupd and raftlookupd.
const DefaultPort = "4161"

// portsKey is the context key for the ports to dial instead of the one in the address.
type portsKey struct{}

// withPortsOf adds the ports to try, in order, if a base URL has no port. Such a URL may mean a
// replica on DefaultPort, or a proxy on the scheme's standard port. A path suggests a proxy.
func withPortsOf(ctx context.Context, base string) context.Context {
	u, err := url.Parse(base)
	if err != nil || u.Port() != "" {
		return ctx
	}
	standard := "80"
	if u.Scheme == "https" {
		standard = "443"
	}
	if u.Path != "" {
		return context.WithValue(ctx, portsKey{}, []string{standard, DefaultPort})
	}
	return context.WithValue(ctx, portsKey{}, []string{DefaultPort, standard})
}

// dialShare returns how much of a request's timeout may be spent on connecting. The dial must time out
// first, because only a dial error proves that nothing was sent.
func dialShare(request time.Duration) time.Duration { return request * 2 / 3 }

// dial connects to an address, or to the first of the context's ports that accepts the connection.
// The attempts share the request's DialTimeout. If all of them fail, dial returns the first error.
// A name that takes longer than that to resolve gets the rest of the request's dialShare.
func dial(ctx context.Context, h host.Host, request time.Duration, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialShare(request))
	defer cancel()
	addresses := []string{address}
	if ports, found := ctx.Value(portsKey{}).([]string); found {
		name, _, _ := net.SplitHostPort(address)
		addresses = nil
		for _, port := range ports {
			addresses = append(addresses, net.JoinHostPort(name, port))
		}
	}
	var first error
	for _, address := range addresses {
		attempt, cancel := context.WithTimeout(ctx, DialTimeout(request)/time.Duration(len(addresses)))
		conn, err := dialAny(attempt, h, network, address)
		wasCutShort := attempt.Err() != nil && ctx.Err() == nil
		cancel()
		if wasCutShort && errors.As(err, new(*net.DNSError)) {
			conn, err = h.DialContext(ctx, network, address)
		}
		if err == nil {
			return conn, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// dialAny connects to an address. If that takes longer than the headStart, it also dials all IP addresses of the name
// at once, where a net.Dialer spends seconds on each. An error is that of the plain attempt.
func dialAny(ctx context.Context, h host.Host, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	connected := make(chan net.Conn, 1)
	attempt := func(address string) error {
		conn, err := h.DialContext(ctx, network, address)
		if err == nil {
			select {
			case connected <- conn:
			default:
				_ = conn.Close()
			}
			cancel()
		}
		return err
	}
	var others sync.WaitGroup
	others.Go(func() {
		if name, port, _ := net.SplitHostPort(address); await.Sleep(ctx, headStart) {
			if ips, _ := h.LookupHost(ctx, name); len(ips) > 1 {
				await.Each(ips, func(ip string) { _ = attempt(net.JoinHostPort(ip, port)) })
			}
		}
	})
	err := attempt(address)
	cancel()
	if others.Wait(); len(connected) > 0 {
		return <-connected, nil
	}
	return nil, err
}

// PinHost makes c connect to the given host, regardless of the host in the URL.
// Certificates are still verified against the URL.
func (c *Client) PinHost(host string) {
	shared := c.HTTP.Transport.(*authorizer)
	auth := newAuthorizer(shared.Clone(), shared.token, shared.bases)
	dial := auth.DialContext
	auth.DisableKeepAlives = true
	auth.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		return dial(ctx, network, net.JoinHostPort(host, port))
	}
	pinned := *c.HTTP
	pinned.Transport = auth
	c.HTTP = &pinned
}
