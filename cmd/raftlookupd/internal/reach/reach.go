// Package reach decides whether a replica may call an nsqd, and checks who is at the nsqd's address. Anyone who can
// register chooses that address. The section "Addresses" of ../repair/DESIGN.md states the rule.
package reach

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

const (
	// requestTime is the timeout of a request to an nsqd.
	requestTime = 5 * time.Second
	// briefProbeTime is that of a probe if the broadcast address may be called instead. A NAT may drop the request.
	briefProbeTime = time.Second
	// resolveTime is how long DNS may take. It leaves a request for the queues time to try the source instead.
	resolveTime = time.Second
	// probes is how many connections in a row must lead to an nsqd, to show that no load balancer is in between.
	probes = 8
)

// These errors mean that the rule forbids the call.
var (
	ErrElsewhere = errors.New("it does not respond at the IP address from which it connected, and announces another")
	ErrOtherNsqd = errors.New("another nsqd is at its HTTP address")
)

// Rule holds a replica's settings for calls to nsqds.
type Rule struct {
	// AnyAddress allows requests to other IP addresses than the one from which an nsqd has connected.
	AnyAddress bool
	// TLS holds the files for connecting to nsqds that require TLS. See nsqdapi.NewHTTP.
	TLS  certs.Files
	Host host.Host
}

// Session is what a replica knows about one connection of an nsqd.
type Session struct {
	Nsqd fsm.ProducerInfo
	// Source is the IP address from which the nsqd has connected.
	Source netip.Addr
	Opened time.Time
	// SharesSource reports whether an nsqd with another hostname has connected from Source.
	SharesSource func() bool
	// SawStranger is set once another nsqd has responded at Source. The caller keeps it for the whole session.
	SawStranger *atomic.Bool
}

// IPOf returns the IP address of a connection's remote address.
func IPOf(address string) netip.Addr {
	from, _ := netip.ParseAddrPort(address)
	return from.Addr().Unmap()
}

// HTTPAddress returns the host:port by which a client from Reach calls an nsqd.
func HTTPAddress(nsqd fsm.ProducerInfo) string {
	return net.JoinHostPort(nsqd.BroadcastAddress, strconv.Itoa(nsqd.HTTPPort))
}

// Reach checks that the nsqd may be called, and that it is the one at its HTTP address. The caller must close the
// client's idle connections, even after an error.
func (r Rule) Reach(ctx context.Context, s Session) (nsqdapi.Client, nsqdapi.Info, error) {
	onlyAt, err := r.locate(ctx, s)
	if err != nil && !r.AnyAddress {
		return r.clientAt(onlyAt), nsqdapi.Info{}, err
	}
	api, info, err := r.identify(ctx, s, onlyAt)
	if err == nil || !onlyAt.IsValid() || onlyAt == s.Source {
		return api, info, err
	}
	// The nsqd is on this machine, and may serve HTTP only on loopback. A neighbor may have the same ports there.
	api.HTTP.CloseIdleConnections()
	api, info, atSource := r.identify(ctx, s, s.Source)
	if atSource != nil || info.BroadcastAddress != s.Nsqd.BroadcastAddress {
		return api, info, err
	}
	return api, info, nil
}

// clientAt returns a client that connects only to the given IP address, if that is valid.
func (r Rule) clientAt(ip netip.Addr) nsqdapi.Client {
	return nsqdapi.Client{HTTP: nsqdapi.NewHTTPAt(ip, r.Host, r.TLS, requestTime)}
}

// identify checks that the session's nsqd is the one that responds at onlyAt. If onlyAt is invalid, identify calls
// the broadcast address.
func (r Rule) identify(ctx context.Context, s Session, onlyAt netip.Addr) (nsqdapi.Client, nsqdapi.Info, error) {
	api := r.clientAt(onlyAt)
	info, err := api.Info(ctx, HTTPAddress(s.Nsqd))
	if err != nil {
		return api, info, err
	}
	announced, err := api.BroadcastTCPPort(ctx, HTTPAddress(s.Nsqd))
	// A machine that is renamed keeps its address and its process, so only then may the hostname differ. Any
	// address but the source may be a load balancer's.
	isOtherMachine := info.Hostname != s.Nsqd.Hostname &&
		(onlyAt != s.Source || time.Unix(info.StartTime, 0).After(s.Opened))
	if err == nil && (cmp.Or(announced, info.TCPPort) != s.Nsqd.TCPPort || isOtherMachine) {
		err = ErrOtherNsqd
	}
	return api, info, err
}

// locate returns the IP address at which to call the nsqd. That is the machine from which it has connected. If
// its broadcast address leads elsewhere, that machine must prove to be no NAT or load balancer, whose ports lead to
// other nsqds.
func (r Rule) locate(ctx context.Context, s Session) (netip.Addr, error) {
	resolving, cancel := context.WithTimeout(ctx, resolveTime)
	defer cancel()
	ips := hostaddr.LookUp(resolving, r.Host, s.Nsqd.BroadcastAddress)
	if slices.ContainsFunc(ips, func(ip netip.Addr) bool { return ip.WithZone("") == s.Source.WithZone("") }) {
		return s.Source, nil
	}
	// An nsqd on this machine need not listen on the loopback address from which it has connected.
	if s.Source.IsLoopback() && !r.AnyAddress {
		if i := slices.IndexFunc(ips, func(ip netip.Addr) bool { return hostaddr.IsOwn(r.Host, ip) }); i >= 0 {
			return ips[i], nil
		}
	}
	if s.SawStranger.Load() || s.SharesSource() {
		return netip.Addr{}, ErrElsewhere
	}
	switch err := r.probeSource(ctx, s); {
	case err == nil:
		return s.Source, nil
	case len(ips) == 0 || isTLSError(err): // Calling the broadcast address would not help.
		return netip.Addr{}, err
	default:
		return netip.Addr{}, fmt.Errorf("%w: %w", ErrElsewhere, err)
	}
}

// probeSource checks that the nsqd itself responds at the IP address from which it has connected. One wrong response
// counts for the whole session, because a load balancer would pass the test at some attempt.
func (r Rule) probeSource(ctx context.Context, s Session) error {
	api := r.clientAt(s.Source)
	if r.AnyAddress {
		api.HTTP.Timeout = briefProbeTime
	}
	for range probes {
		info, err := api.Info(ctx, HTTPAddress(s.Nsqd))
		if api.HTTP.CloseIdleConnections(); err != nil {
			return err
		}
		if info.Hostname != s.Nsqd.Hostname || info.BroadcastAddress != s.Nsqd.BroadcastAddress {
			s.SawStranger.Store(true)
			return ErrOtherNsqd
		}
	}
	return nil
}

func isTLSError(err error) bool {
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return isUntrusted || certs.IsAlert(err)
}

// Advice tells the operator how to fix a failed request to an nsqd.
func Advice(err error) string {
	switch {
	case errors.Is(err, ErrElsewhere):
		return "if only trusted nsqds can register, set -create-missing-channels=true"
	case errors.Is(err, ErrOtherNsqd):
		return "check the nsqd's -broadcast-address and -broadcast-http-port"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "give this replica the CA that signed the nsqd's certificate, in SSL_CERT_FILE of its environment"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "give the nsqd a certificate that is valid for its -broadcast-address"
	case certs.IsAlert(err):
		return "give this replica a -tls-cert that the nsqd accepts"
	case errors.As(err, new(*nsqdapi.Error)):
		return "see the log of the nsqd"
	}
	return "make its HTTP port reachable from this replica at the nsqd's -broadcast-address"
}
